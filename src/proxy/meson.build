proxy_inc = include_directories('include')
proxy_lib = static_library('proxy', files('anon_pool.c', 'balance.c', 'budget.c', 'canary.c', 'forward.c', 'framing.c', 'head.c', 'routes.c', 'words.c'),
  include_directories: proxy_inc, dependencies: [base_dep], c_args: gnu_source)
proxy_dep = declare_dependency(link_with: proxy_lib, include_directories: proxy_inc, dependencies: [base_dep])
