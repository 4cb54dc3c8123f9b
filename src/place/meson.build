place_inc = include_directories('include')
place_lib = static_library('place', files('chain.c', 'eligible.c', 'ledger.c', 'shortage.c',
  'topology.c', 'victims.c'),
  include_directories: place_inc, dependencies: [base_dep, wire_dep, spec_dep], c_args: core_args)
place_dep = declare_dependency(link_with: place_lib, include_directories: place_inc,
  dependencies: [base_dep, wire_dep, spec_dep])
