# An agent with faults that objects can trigger, for tests/cluster/42-quarantine.sh. The linker injects the faults, so
# the product needs no hooks for them.
planted_args = static_exe ? ['-static-pie'] : []
foreach symbol : ['route', 'core_enter_request', 'workload_reconcile', 'model_workload_decode', 'model_network_policy_decode', 'podspec_new', 'usage_open']
  planted_args += '-Wl,--wrap=' + symbol
endforeach
planted_exe = executable('shoal-planted', 'faults.c', objects: shoal_exe.extract_all_objects(recursive: false),
  dependencies: [cmd_dep, api_dep, controllers_dep, placement_dep, store_dep, disk_dep, image_dep, network_dep, model_dep, wire_dep],
  c_args: cmd_args, link_args: planted_args, build_by_default: false)
