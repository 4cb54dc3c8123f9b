build_inc = include_directories('include')
build_lib = static_library('build',
  files(
    'apply.c',
    'apply_step.c',
    'base_image.c',
    'build.c',
    'cache.c',
    'cache_key.c',
    'copy.c',
    'image_config.c',
    'layers.c',
    'overlay.c',
    'plan.c',
    'progress.c',
    'run.c',
    'run_mounts.c',
    'source.c',
    'stage.c',
    'variables.c',
  ),
  include_directories: build_inc, c_args: gnu_source,
  dependencies: [base_dep, os_dep, dirtree_dep, dockerfile_dep, model_dep, image_dep, runtime_dep, uv_dep, jansson_dep])
build_dep = declare_dependency(link_with: build_lib, include_directories: build_inc, dependencies: [base_dep, jansson_dep])
