# Check's default timeout of 4 s is wall-clock time, which is too short on a busy host.
add_test_setup('patient', is_default: true, env: ['CK_TIMEOUT_MULTIPLIER=5'])

check_dep = declare_dependency(dependencies: dependency('check'), link_args: '-Wl,--wrap=_mark_point',
  link_with: static_library('mark_point', 'lib/mark_point.c'))

if client_only
  subdir('cli/compose')
  subdir('cli')
  subdir_done()
endif

worker_threads_dep = declare_dependency(sources: files('lib/worker_threads.c'),
  link_args: '-Wl,--wrap=worker_start,--wrap=worker_stop')

# A small cluster of complete cores, which the tests of several modules use.
step_test_lib = static_library('step_test', 'core/step/cluster.c', dependencies: [step_dep, check_dep])

# The unit tests mirror src/.
foreach module : modules
  if fs.exists(module / 'meson.build')
    subdir(module)
  endif
endforeach
if fs.exists('fuzz/meson.build')
  subdir('fuzz')
endif
subdir('load')
subdir('planted')
subdir('bench')
test('conformance/harness', find_program('python3'), args: [files('conformance/test_harness.py')],
  suite: 'unit', timeout: 60, env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('lib/check_order', find_program('python3'), args: [files('lib/test_check_order.py')],
  suite: 'unit', timeout: 60, env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('lib/record', find_program('python3'), args: [files('lib/test_record.py')],
  suite: 'unit', timeout: 60, env: {'PYTHONDONTWRITEBYTECODE': '1'})
