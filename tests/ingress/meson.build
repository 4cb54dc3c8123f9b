# The real program, as the keeper starts it.
python = import('python').find_installation()
foreach name : ['api_proxy', 'http', 'memory', 'names']
  test('ingress/' + name, python, args: [files('test_' + name + '.py'), shoal_exe], suite: 'integration', timeout: 120,
    depends: shoal_exe, env: ['PYTHONDONTWRITEBYTECODE=1'])
endforeach
