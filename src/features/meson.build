# Registers the features. Each layer compiles its parts of them, and calls their hooks in this order. See README.md.
features = ['backups', 'builds', 'certificates', 'alerts', 'pipelines']

feature_sources = {'model': [], 'core': [], 'api': [], 'agent': [], 'cli': []}
tables = {'model': [], 'core': [], 'api': [], 'agent': [], 'cli': []}
foreach feature : features
  subdir(feature)
  foreach part, sources : parts
    feature_sources += {part: feature_sources[part] + sources}
    tables += {part: tables[part] + [feature + '_' + part]}
  endforeach
endforeach

foreach part : ['core', 'api', 'agent', 'cli']
  list = configure_file(input: 'list.c.in', output: part + '_list.c',
    configuration: {'PART': part, 'NAMES': ', '.join(tables[part]), 'ADDRESSES': '&' + ', &'.join(tables[part])})
  feature_sources += {part: feature_sources[part] + [list]}
endforeach
