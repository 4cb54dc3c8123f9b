jwt_inc = include_directories('include')
jwt_lib = static_library('jwt', files('jwt.c', 'key.c'),
  include_directories: jwt_inc, dependencies: [base_dep, crypto_dep, jansson_dep])
jwt_dep = declare_dependency(link_with: jwt_lib, include_directories: jwt_inc, dependencies: [base_dep, jansson_dep])
