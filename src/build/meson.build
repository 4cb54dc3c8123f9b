build_inc = include_directories('include')
build_lib = static_library('build',
  files('apply.c', 'apply_step.c', 'base.c', 'build.c', 'cache.c', 'config.c', 'copy.c', 'key.c', 'mount.c', 'mounts.c', 'plan.c',
        'run.c', 'say.c', 'scope.c', 'source.c', 'stage.c', 'tree.c'),
  include_directories: build_inc, c_args: gnu_source,
  dependencies: [base_dep, dirtree_dep, dockerfile_dep, spec_dep, image_dep, runtime_dep, uv_dep, jansson_dep])
build_dep = declare_dependency(link_with: build_lib, include_directories: build_inc, dependencies: [base_dep])
