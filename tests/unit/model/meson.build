model_test_lib = static_library('model_test', 'support.c', dependencies: [model_dep, check_dep], c_args: gnu_source)
model_test_dep = declare_dependency(link_with: model_test_lib, dependencies: [model_dep, check_dep],
  compile_args: gnu_source + [
    '-DMANIFESTS="' + meson.current_source_dir() / 'manifests' + '"',
    '-DREFERENCE="' + meson.project_source_root() / 'docs' / 'reference' + '"',
    '-DSAMPLES="' + meson.project_source_root() / 'tests' / 'cluster' / 'kinds' + '"',
    '-DEXAMPLES="' + meson.project_source_root() / 'examples' + '"'])
foreach name, suite : {
    'backup': 'unit',
    'bounds': 'unit',
    'disruption_budget': 'unit',
    'canary': 'unit',
    'causes': 'unit',
    'cel': 'unit',
    'config': 'unit',
    'document': 'unit',
    'ingress': 'unit',
    'kube': 'unit',
    'managed_fields': 'unit',
    'mlflow': 'unit',
    'manifests': 'golden',
    'own_names': 'unit',
    'patch': 'unit',
    'pipeline': 'unit',
    'pod_security': 'unit',
    'property': 'property',
    'protobuf': 'unit',
    'qos': 'unit',
    'query': 'unit',
    'reapply': 'property',
    'removals': 'property',
    'retention': 'unit',
    'schedule': 'unit',
    'schema': 'unit',
    'secret_scripts': 'unit',
    'slice': 'property',
    'fast_parser': 'property',
    'decode': 'unit',
    'values': 'unit',
    'volume_policy': 'unit',
  }
  test('model/' + name, executable('test_model_' + name, 'test_' + name + '.c', dependencies: model_test_dep),
    suite: suite, timeout: 120)
endforeach
# Uses Debian's interpreter, because python3-protobuf is installed for it.
test('model/protobuf-differential', find_program('/usr/bin/python3'), suite: 'property', timeout: 120,
  args: ['-B', files('protobuf_differential.py'), executable('decode_bodies', 'decode_bodies.c', dependencies: model_test_dep)])
