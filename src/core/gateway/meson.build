gateway_inc = include_directories('include')
gateway_lib = static_library('gateway', files('controller.c', 'status.c'),
  include_directories: gateway_inc, dependencies: [base_dep, effect_dep, model_dep, store_dep, service_dep, controllers_dep])
gateway_dep = declare_dependency(link_with: gateway_lib, include_directories: gateway_inc, dependencies: [service_dep, controllers_dep])
