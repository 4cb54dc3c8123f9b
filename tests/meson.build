# The time limits of the tests are chosen for an optimized build. With sanitizers and without optimization, the same work
# takes several times as much CPU time, and each start of `shoal` takes almost half a second.
slowdown = get_option('b_sanitize') == 'none' ? 1 : 3
# Check's default timeout of 4 s is wall-clock time, which is too short on a busy host.
test_env = {'CK_DEFAULT_TIMEOUT': '60', 'CK_TIMEOUT_MULTIPLIER': (4 * slowdown).to_string(), 'PYTHONDONTWRITEBYTECODE': '1',
  'ASAN_OPTIONS': 'abort_on_error=1:detect_leaks=1:strict_string_checks=1', 'UBSAN_OPTIONS': 'halt_on_error=1:print_stacktrace=1'}
# A plain `meson test` runs what needs no privileges and takes little time. See README.md for the suites.
add_test_setup('unprivileged', is_default: true, env: test_env + {'CK_EXCLUDE_TAGS': 'large'},
  timeout_multiplier: 3 * slowdown, exclude_suites: ['integration', 'minimized', 'replay', 'scenario', 'sim'])
add_test_setup('all', env: test_env, timeout_multiplier: 3 * slowdown)

# There are hundreds of test programs. Their own code is not worth optimizing, and mold links them ten times as fast.
quick_build_dep = declare_dependency(compile_args: ['-O0', '-U_FORTIFY_SOURCE', '-Wno-string-concatenation'],
  link_args: cc.get_supported_link_arguments('-fuse-ld=mold'))
# An unchecked fixture shares its files between tests. Nothing defines its wrapper, so a program that has one does not link.
check_dep = declare_dependency(dependencies: [dependency('check'), quick_build_dep],
  link_args: '-Wl,--wrap=_mark_point,--wrap=tcase_add_unchecked_fixture',
  include_directories: [include_directories('lib'), base_inc],
  link_with: static_library('test_support', 'lib/mark_point.c', 'lib/privileges.c', include_directories: base_inc, c_args: gnu_source))
fake_clock_dep = declare_dependency(link_with: static_library('fake_clock', 'lib/fake_clock.c', include_directories: base_inc,
  dependencies: quick_build_dep, c_args: gnu_source))
worker_threads_dep = declare_dependency(sources: files('lib/worker_threads.c'),
  link_args: '-Wl,--wrap=worker_start,--wrap=worker_stop')

# The first argument of each test that uses Python's unittest.
run_unittest = files('lib/run_unittest.py')

if client_only
  subdir('unit')
  subdir_done()
endif
subdir('sim') # Some unit tests use its ACME server.
subdir('unit')
subdir('compat/compose')
subdir('compat/lifecycle')
subdir('fuzz')
subdir('bench')
subdir('bench/load')
subdir('bench/thousand')
subdir('cluster/bare')
subdir('cluster/planted')
subdir('cluster/versions')
alias_target('test-tools', load_exe, peers_exe, planted_exe, repository_tool)

foreach script : ['compat/conformance/test_harness.py', 'lib/test_check_figures.py', 'lib/test_check_order.py', 'lib/test_check_owners.py', 'lib/test_record.py']
  test(script, find_program('python3'), args: [run_unittest, files(script)], suite: 'unit', timeout: 60)
endforeach
