test('node/source/download', find_program('python3'),
  args: [run_unittest, files('test_download.py'),
    executable('source_tool', 'tool.c', dependencies: [source_dep, worker_dep], c_args: gnu_source)],
  suite: 'integration', timeout: 180, env: {'PYTHONDONTWRITEBYTECODE': '1'})
