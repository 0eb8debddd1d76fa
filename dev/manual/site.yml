# Zensical's settings, in the format of MkDocs. site.py adds the navigation.
site_name: Pegel
site_description: A Kafka-compatible partitioned, replicated log in Python
use_directory_urls: false
extra_css: [site.css]
extra_javascript: [site.js]
theme:
  font: false # nothing is loaded from other hosts
  features: [navigation.footer, navigation.sections, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}
validation:
  invalid_links: true
  invalid_link_anchors: true
markdown_extensions:
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      toc_depth: 3
      # The same anchors as on a forge.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
