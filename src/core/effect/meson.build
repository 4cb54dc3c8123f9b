effect_inc = include_directories('include')
effect_lib = static_library('effect', files('effects.c'), include_directories: effect_inc, dependencies: [base_dep])
effect_dep = declare_dependency(link_with: effect_lib, include_directories: effect_inc, dependencies: [base_dep])
