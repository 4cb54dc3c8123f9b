# Figures of one process, on demand: meson test --benchmark.
benchmark('state', executable('bench-state', 'state.c', link_with: brain_test_lib, include_directories: include_directories('../brain'),
    dependencies: [brain_dep, check_dep, disk_dep], c_args: gnu_source, build_by_default: false), timeout: 600)
# For scripts/bench.
executable('bench-placement', 'placement.c', dependencies: control_dep)
executable('bench-runtime', 'runtime.c', '../runtime/rig.c', c_args: runtime_test_args,
  include_directories: [runtime_test_inc, include_directories('../runtime')], dependencies: runtime_test_deps)
