dashboard_inc = include_directories('include')
dashboard_files = custom_target('dashboard_files', output: 'files.c',
  input: files('bundle/index.html', 'bundle/app.css', 'bundle/app.js', 'bundle/chunk.js', 'bundle/shell.js'),
  command: [import('python').find_installation(), files('embed.py'), '@OUTPUT@', '@INPUT@'])
dashboard_lib = static_library('dashboard', dashboard_files, include_directories: dashboard_inc)
dashboard_dep = declare_dependency(link_with: dashboard_lib, include_directories: dashboard_inc)
