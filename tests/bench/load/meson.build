# An agent with fake pods, which generates the load for `scripts/bench api`.
load_exe = executable('shoal-load', 'pods.c', objects: shoal_exe.extract_all_objects(recursive: false),
  dependencies: [cmd_dep, api_dep, controllers_dep, disk_dep, image_dep, placement_dep, network_dep, model_dep, store_dep, wire_dep],
  c_args: cmd_args, link_args: ['-Wl,--wrap=workload_reconcile', '-Wl,--wrap=podnet_open', '-Wl,--wrap=podnet_gateway', '-Wl,--wrap=podnet_key',
    '-Wl,--wrap=podnet_allow_metadata', '-Wl,--wrap=containers_open', '-Wl,--wrap=pods_start', '-Wl,--wrap=pods_stop',
    '-Wl,--wrap=services_open', '-Wl,--wrap=floating_open', '-Wl,--wrap=ingress_proxy_open', '-Wl,--wrap=usage_open'] + (static_exe ? ['-static'] : []), build_by_default: false)
