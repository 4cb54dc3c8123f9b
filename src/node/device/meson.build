device_inc = include_directories('include')
device_lib = static_library('device', files(
    'cdi.c',
    'cdi_edits.c',
    'device_choice.c',
    'edits.c',
    'gpu_labels.c',
    'nvidia.c',
    'nvidia_driver_files.c',
    'nvidia_gpu_discovery.c',
    'nvidia_smi_health.c',
    'physical_gpu_numbers.c',
    'plugin_allocations.c',
    'plugin_messages.c',
    'plugins.c',
    'scan.c',
    'table.c',
  ),
  include_directories: device_inc, dependencies: [base_dep, os_dep, model_dep, grpc_dep, runtime_dep, jansson_dep], c_args: gnu_source)
device_dep = declare_dependency(link_with: device_lib, include_directories: device_inc, dependencies: [base_dep, runtime_dep, uv_dep, jansson_dep])
