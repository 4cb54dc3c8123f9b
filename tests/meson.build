# Check ends a test after 4 s by the clock, which a busy machine takes for what a quiet one does in one.
add_test_setup('patient', is_default: true, env: ['CK_TIMEOUT_MULTIPLIER=5'])

# One folder a module: tests/<module>/meson.build; cross-module checks stand here.
foreach module : ['base', 'effect', 'wire', 'spec', 'seal', 'dirtree', 'tarball', 'dns', 'proxy', 'dockerfile', 'websocket', 'spdy', 'member', 'gossip', 'store', 'register', 'place', 'service', 'control', 'brain',
                  'net', 'disk', 'runtime', 'image', 'podnet', 'http', 'tls', 'registry', 'api', 'composefile', 'cli', 'sim', 'edge', 'build', 'device', 'volume', 'loop', 'cmd']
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
