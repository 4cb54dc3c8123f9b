# A single-process benchmark. Run it with `meson test --benchmark`.
benchmark('state', executable('bench-state', 'state.c', link_with: step_test_lib,
    dependencies: [step_dep, check_dep, disk_dep], c_args: gnu_source, build_by_default: false), timeout: 600)
# scripts/bench runs these programs.
executable('bench-placement', 'placement.c', dependencies: controllers_dep)
executable('bench-runtime', 'runtime.c', link_whole: runtime_rig, c_args: runtime_test_args,
  include_directories: [runtime_test_inc, include_directories('../unit/node/runtime')], dependencies: runtime_test_deps)
