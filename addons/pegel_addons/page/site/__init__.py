"""The live page of a cluster: this package determines its content, ``assets`` its appearance.

``view`` and ``news`` are pure: they turn the brokers' responses into content. ``look`` sends the
requests, ``live`` sends the same updates to all viewers while there are any, and ``site`` responds
to browsers.
"""
