"""Plants small bugs in the modules of ``modules.txt``, and sees whether the first tier notices."""
