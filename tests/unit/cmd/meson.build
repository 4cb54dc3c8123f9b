test('man', find_program('../../../scripts/generate/man'), args: ['--check', shoal_exe], suite: 'unit')
test('command-lines', find_program('../../../scripts/checks/commands'), args: [shoal_exe], suite: 'unit')
mandoc = find_program('mandoc', required: false)
if mandoc.found()
  test('man-lint', mandoc, suite: 'unit',
    args: ['-T', 'lint', '-W', 'warning', files('../../../docs/man/shoal.1', '../../../docs/man/shoal-agent.8')])
endif
foreach name : ['commands', 'local', 'transport']
  test('cmd/' + name,
    executable('test_cmd_' + name, 'test_' + name + '.c', dependencies: [cmd_dep, check_dep], c_args: gnu_source),
    suite: 'unit', timeout: 60)
endforeach
test('cmd/libraries', find_program('python3'), args: [run_unittest, files('test_libraries.py')], suite: 'unit', timeout: 60)
if static_exe and not client_only and not meson.is_cross_build()
  test('cmd/sbom', find_program('python3'), args: [run_unittest, files('test_sbom.py')], suite: 'unit', timeout: 60,
    env: {'SHOAL_BINARY': shoal_exe.full_path()}, depends: shoal_exe)
endif
