# These tests start the real ingress proxy in the same way as the shim.
python = import('python').find_installation()
foreach name : ['access', 'affinity', 'api_proxy', 'cors', 'costs', 'forward_auth', 'forwarding', 'holding', 'http', 'isolation', 'limits', 'memory', 'models', 'names', 'pod_tls']
  test('ingress/' + name, python, args: [run_unittest, files('test_' + name + '.py'), shoal_exe], suite: 'integration', timeout: 120,
    depends: shoal_exe, env: ['PYTHONDONTWRITEBYTECODE=1'])
endforeach
