# Build the site with scripts/generate/site, which adds the pages and the navigation.
site_name: Shoal
strict: true
theme:
  name: material
  font: false # The site loads nothing from other servers.
  icon: {logo: material/fish}
  features: [navigation.tabs, navigation.sections]
  palette:
    - {media: '(prefers-color-scheme: light)', scheme: default, primary: teal, toggle: {icon: material/weather-night, name: Dark mode}}
    - {media: '(prefers-color-scheme: dark)', scheme: slate, primary: teal, toggle: {icon: material/weather-sunny, name: Light mode}}
extra_css: [site/style.css]
markdown_extensions:
  - sane_lists
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: {permalink: true}
