test('compose-sequences/judge', find_program('python3'), args: [run_unittest, files('test_judge.py')], suite: 'unit', timeout: 60)
