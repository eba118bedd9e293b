# Zensical's configuration. scripts/docs adds the pages and the navigation.
site_name: Ekiden
theme:
  # Web fonts would make each page contact another host.
  font: false
  features: [content.code.copy, navigation.footer, navigation.indexes, navigation.prune, search.highlight]
  palette:
    - { media: "(prefers-color-scheme: light)", scheme: default, toggle: { icon: lucide/sun, name: Use the dark theme } }
    - { media: "(prefers-color-scheme: dark)", scheme: slate, toggle: { icon: lucide/moon, name: Use the light theme } }
markdown_extensions:
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  # The same anchors as on GitHub.
  - toc: { permalink: true, slugify: { kwds: { case: lower } } }
validation: { invalid_links: true, invalid_link_anchors: true }
