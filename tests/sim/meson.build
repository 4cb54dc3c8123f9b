sim_run = executable('sim-run', 'run.c', dependencies: [sim_dep])
test('sim/small', sim_run, args: ['--nodes', '5', '--first-seed', '1', '--seeds', '4', '--quiet'], suite: 'sim', timeout: 600)
test('sim/alone', sim_run, args: ['--nodes', '1', '--first-seed', '1', '--seeds', '5', '--quiet'], suite: 'sim', timeout: 300)
test('sim/pair', sim_run, args: ['--nodes', '2', '--first-seed', '1', '--seeds', '5', '--quiet'], suite: 'sim', timeout: 300)
test('sim/liar', sim_run, args: ['--nodes', '5', '--first-seed', '1', '--seeds', '3', '--liar', '--no-shrink', '--quiet'], suite: 'sim', timeout: 600)
foreach nodes : ['1', '2', '3']
  test('sim/run-once-' + nodes, sim_run, args: ['--run-once', '--nodes', nodes, '--duration', '60', '--faults', 'partition,stall,full-disk,crash,power', '--quiet'], suite: 'sim', timeout: 300)
endforeach
test('sim/admission', sim_run, args: ['--admission', '--nodes', '4', '--duration', '20', '--quiet'], suite: 'sim', timeout: 300)
test('sim/replicas', sim_run, args: ['--replicas', '--nodes', '3', '--duration', '200', '--no-faults', '--quiet'], suite: 'sim', timeout: 300)
test('sim/cron', sim_run, args: ['--nodes', '1', '--cron-runs', '120', '--cron-forbids', '--quiet'], suite: 'sim', timeout: 300)
test('sim/on-demand', sim_run, args: ['--on-demand', '--nodes', '3', '--no-faults', '--loss', '0', '--quiet'], suite: 'sim', timeout: 300)
# Seeds that once violated an invariant. Each cause also has a unit test, because a seed's course changes with the code.
foreach name, options : {
  'stale-cluster-time': '--nodes 2 --seed 105 --duration 60',
  'stale-cluster-time-after-restart': '--nodes 2 --seed 7700012 --duration 60',
  'slot-taken-twice': '--nodes 3 --seed 140 --duration 3 --faults reorder --writes 0',
  'old-refutations': '--nodes 2 --seed 8000393 --duration 60 --faults all',
  'gang-slot-released': '--nodes 7 --seed 8000515 --duration 15 --admission --liar',
  'pod-failed-after-partition': '--nodes 4 --seed 8000971 --duration 150 --run-once',
  'back-off-with-affinity': '--nodes 5 --seed 8000744 --duration 30',
  'history-of-removed-slot': '--nodes 2 --seed 202612280095 --duration 60 --admission',
  'assignment-before-record': '--nodes 3 --seed 202612280013 --duration 60 --admission',
  'assignment-before-record-retry': '--nodes 3 --seed 202612280198 --duration 60 --admission',
}
  test('sim/regression-' + name, sim_run, args: options.split() + ['--no-shrink', '--quiet'], suite: 'sim', timeout: 300)
endforeach
test('sim/registers', sim_run, args: ['--registers', '--histories', '300', '--quiet'], suite: 'sim', timeout: 600)
test('sim/linearizability', executable('test_sim_linearizability', 'test_linearizability.c', dependencies: [sim_dep, check_dep],
    include_directories: include_directories('../../src/sim')), suite: 'property', timeout: 120)
test('sim/shrink', executable('test_sim_shrink', 'test_shrink.c', dependencies: [sim_dep, check_dep]), suite: 'unit')
test('sim/script', executable('test_sim_script', 'test_script.c', dependencies: [sim_dep, check_dep],
    include_directories: include_directories('../../src/sim'), c_args: gnu_source), suite: 'unit', timeout: 120)
foreach name : ['absences', 'full-restart', 'healing', 'kill-refused', 'kill-restart', 'kill-silent', 'loss', 'mass-start', 'partition-60s', 'partition-one-way', 'sleepers', 'turnover']
  test('sim/scenario-' + name, sim_run, args: ['--quiet', '--scenario', files('scenarios/' + name + '.sim')], suite: 'sim', timeout: 600)
endforeach
