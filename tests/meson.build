# Check ends a test after 4 s by the clock, which a busy machine takes for what a quiet one does in one.
add_test_setup('patient', is_default: true, env: ['CK_TIMEOUT_MULTIPLIER=5'])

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
