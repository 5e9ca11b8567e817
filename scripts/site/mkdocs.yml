# The documentation site, which `./dev site` builds. docs/README.md and its entrances define the navigation.
site_name: Wiber
site_description: A distributed messaging server and job queue in one Swift binary
repo_url: !ENV WIBER_PROJECT
docs_dir: ../../docs
site_dir: ../../.build/site/pages
hooks: [hooks.py]
extra_css: [scripts/site/style.css]

strict: true
validation:
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
  omitted_files: warn
not_in_nav: /docs/design/*

theme:
  name: material
  font: false
  features:
    [navigation.tabs, navigation.tabs.sticky, navigation.sections, navigation.footer, content.code.copy, toc.follow]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: { icon: material/weather-night, name: Use dark colors }
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: { icon: material/weather-sunny, name: Use light colors }

# The plugin only collects the text. search.js ranks it.
plugins: [search]

markdown_extensions:
  - pymdownx.escapeall
  - pymdownx.tasklist: { custom_checkbox: true }
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: mermaid
          format: !!python/name:pymdownx.superfences.fence_code_format
  - toc:
      permalink: true
      # The same anchors as on GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } }
