check_dep = declare_dependency(dependencies: check_dep, compile_args: '-DSHOAL_UNIT_TEST') # See src/base/forbidden.h.

if client_only
  subdir('cli/compose')
  subdir('cli')
  subdir_done()
endif

# A small cluster of complete cores, which the tests of several modules use.
step_test_lib = static_library('step_test', 'core/step/cluster.c', dependencies: [step_dep, check_dep])

# The directories mirror src/.
foreach module : modules
  if fs.exists(module / 'meson.build')
    subdir(module)
  endif
endforeach
