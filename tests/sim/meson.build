subdir('src')
sim_run = executable('shoal-sim', 'src/run.c', dependencies: [sim_dep, quick_build_dep])
test('sim/small', sim_run, args: ['--nodes', '5', '--first-seed', '1', '--seeds', '4', '--quiet'], suite: 'sim', timeout: 600)
test('sim/alone', sim_run, args: ['--nodes', '1', '--first-seed', '1', '--seeds', '5', '--quiet'], suite: 'sim', timeout: 300)
test('sim/pair', sim_run, args: ['--nodes', '2', '--first-seed', '1', '--seeds', '5', '--quiet'], suite: 'sim', timeout: 300)
test('sim/liar', sim_run, args: ['--nodes', '5', '--first-seed', '1', '--seeds', '3', '--liar', '--no-shrink', '--quiet'], suite: 'sim', timeout: 600)
foreach nodes : ['1', '2', '3']
  test('sim/run-once-' + nodes, sim_run, args: ['--run-once', '--nodes', nodes, '--duration', '60', '--faults', 'partition,stall,full-disk,crash,power', '--quiet'], suite: 'sim', timeout: 300)
endforeach
test('sim/admission', sim_run, args: ['--admission', '--nodes', '4', '--duration', '20', '--quiet'], suite: 'sim', timeout: 300)
test('sim/replicas', sim_run, args: ['--replicas', '--nodes', '3', '--duration', '200', '--no-faults', '--quiet'], suite: 'sim', timeout: 300)
test('sim/moves', sim_run, args: ['--replicas', '--nodes', '3', '--duration', '300', '--faults', 'partition,stall,crash,power', '--first-seed', '1', '--seeds', '3', '--no-shrink', '--quiet'], suite: 'sim', timeout: 600)
foreach nodes : ['2', '3']
  test('sim/slow-' + nodes, sim_run, args: ['--slow', '--nodes', nodes, '--duration', '200', '--no-faults', '--no-shrink', '--quiet'], suite: 'sim', timeout: 300)
endforeach
test('sim/cron', sim_run, args: ['--nodes', '1', '--cron-runs', '120', '--cron-forbids', '--quiet'], suite: 'sim', timeout: 300)
test('sim/on-demand', sim_run, args: ['--on-demand', '--nodes', '3', '--no-faults', '--loss', '0', '--quiet'], suite: 'sim', timeout: 300)
test('sim/cards', sim_run, args: ['--cards', '--nodes', '3', '--first-seed', '1', '--seeds', '4', '--quiet'], suite: 'sim', timeout: 300)
test('sim/models', sim_run, args: ['--models', '--nodes', '3', '--no-faults', '--loss', '0', '--quiet'], suite: 'sim', timeout: 300)
test('sim/models-faults', sim_run, args: ['--models', '--nodes', '3', '--quiet'], suite: 'sim', timeout: 300)
test('sim/csi', sim_run, args: ['--csi', '--nodes', '3', '--duration', '20', '--faults', 'partition,stall,crash,power', '--no-shrink', '--quiet'], suite: 'sim', timeout: 300)
foreach nodes, faults : {'3': 'none', '4': 'partition,crash,power', '5': 'swarm'}
  test('sim/edits-' + nodes, sim_run, args: ['--edits', '--nodes', nodes, '--faults', faults, '--first-seed', '1', '--seeds', '3', '--no-shrink', '--quiet'], suite: 'sim', timeout: 300)
endforeach
foreach nodes : ['3', '6']
  test('sim/rollouts-' + nodes, sim_run, args: ['--rollouts', '--nodes', nodes, '--no-faults', '--first-seed', '1', '--seeds', '4', '--no-shrink', '--quiet'], suite: 'sim', timeout: 300)
endforeach
foreach nodes, faults : {'2': 'none', '3': 'partition,crash,power'}
  test('sim/queue-' + nodes, sim_run, args: ['--queue', '--nodes', nodes, '--faults', faults, '--no-shrink', '--quiet'], suite: 'sim', timeout: 300)
endforeach
test('sim/gangs', sim_run, args: ['--gangs', '--nodes', '3', '--duration', '30', '--first-seed', '1', '--seeds', '3', '--no-shrink', '--quiet'], suite: 'sim', timeout: 300)
foreach nodes : ['1', '2', '3', '5']
  test('sim/blips-' + nodes, sim_run, args: ['--blips', '--nodes', nodes, '--duration', '300', '--first-seed', '1', '--seeds', '8', '--no-shrink', '--quiet'], suite: 'sim', timeout: 600)
  test('sim/history-' + nodes, sim_run, args: ['--history', '--nodes', nodes, '--duration', '60', '--faults', 'all', '--first-seed', '1', '--seeds', '3', '--no-shrink', '--quiet'], suite: 'sim', timeout: 600)
endforeach
foreach nodes, temporary : {'4': '3', '6': '3'}
  test('sim/temporary-' + nodes, sim_run, args: ['--blips', '--nodes', nodes, '--temporary', temporary, '--duration', '300', '--first-seed', '1', '--seeds', '3', '--no-shrink', '--quiet'], suite: 'sim', timeout: 600)
endforeach
# Seeds that once violated an invariant. Each cause also has a unit test, because a seed's course changes with the code.
foreach name, options : {
  'stale-cluster-time': '--no-api --nodes 2 --seed 105 --duration 60 --faults duplicate,reorder,partition,one-way,stall,clock,drift,slow-disk,lost-disk,restart',
  'stale-cluster-time-after-restart': '--no-api --nodes 2 --seed 7700012 --duration 60 --faults bridge,flap,clock,drift,crash,power',
  'slot-taken-twice': '--no-api --nodes 3 --seed 140 --duration 3 --faults reorder --writes 0',
  'old-refutations': '--no-api --nodes 2 --seed 8000393 --duration 60 --faults loss,duplicate,reorder,partition,one-way,bridge,flap,stall,clock,drift,slow-disk,full-disk,crash,power,lost-disk,restart,all-restart,mass-start,versions',
  'gang-slot-released': '--no-api --nodes 7 --seed 8000515 --duration 15 --admission --liar --faults duplicate,partition,bridge,stall,clock,drift,slow-disk,full-disk,crash,restart,all-restart',
  'pod-failed-after-partition': '--no-api --nodes 4 --seed 8000971 --duration 150 --run-once --faults loss,reorder,one-way,bridge,flap,stall,clock,full-disk,power',
  'back-off-with-affinity': '--no-api --nodes 5 --seed 8000744 --duration 30 --faults reorder,one-way,bridge,flap,stall,drift,full-disk,lost-disk,mass-start',
  'history-of-removed-slot': '--no-api --nodes 2 --seed 202612280095 --duration 60 --admission --faults reorder,one-way,bridge,flap,drift,full-disk,crash,restart,mass-start,versions',
  'failover-overtaken-by-move': '--no-api --nodes 3 --seed 1 --duration 20 --no-faults --replicas',
  'binding-published-late': '--no-api --nodes 3 --seed 4 --duration 20 --no-faults --replicas',
  'assignment-before-record': '--no-api --nodes 3 --seed 202612280013 --duration 60 --admission --faults duplicate,reorder,one-way,bridge,flap,stall,clock,drift,slow-disk,power,lost-disk,restart,mass-start',
  'assignment-before-record-retry': '--no-api --nodes 3 --seed 202612280198 --duration 60 --admission --faults loss,duplicate,reorder,one-way,stall,drift,crash,restart,mass-start,versions',
  'workload-after-its-pod': '--nodes 3 --seed 4 --faults loss,duplicate,reorder,one-way,flap,drift,slow-disk,full-disk,crash,power,lost-disk,mass-start,versions,slow-cpu',
  'workload-keeps-its-revision': '--nodes 3 --seed 2 --faults partition,one-way,flap,stall,drift,full-disk,crash,power,lost-disk,all-restart,mass-start',
  'pod-of-restarted-node': '--nodes 3 --seed 14 --faults reorder,one-way,flap,stall,drift,slow-disk,power,lost-disk,all-restart,slow-cpu,slow-sync',
  'object-with-another-uid': '--nodes 3 --seed 19 --faults reorder,stall,clock,drift,full-disk,crash,restart,all-restart,mass-start,versions,slow-sync',
  'eviction-of-a-starting-pod': '--nodes 2 --seed 24 --duration 3 --faults reorder --writes 0',
  'quota-on-a-restarted-node': '--nodes 3 --seed 100 --duration 40 --faults all',
  'write-loses-to-a-deletion': '--nodes 3 --seed 114 --duration 40 --faults all',
  'revision-of-a-hidden-change': '--nodes 3 --seed 121 --duration 40 --faults all',
  'released-pod-is-adopted': '--nodes 3 --seed 102 --duration 40 --faults all',
  'overwritten-handover': '--nodes 5 --seed 8000376 --duration 60 --run-once --liar',
  'move-finished-twice': '--nodes 3 --seed 8000342 --duration 400 --replicas',
  'death-of-a-pod-that-was-awaited-before': '--no-api --nodes 3 --seed 129 --duration 400 --replicas',
  'loser-of-a-deleted-winner': '--nodes 2 --seed 8000988 --duration 60 --history --faults all',
  'replacement-waits-for-volume': '--nodes 3 --seed 2 --duration 60 --faults partition,one-way,flap,stall,crash,power --csi',
  'undone-shared-detachment': '--nodes 1 --seed 9 --duration 120 --csi',
  'undone-detachment': '--nodes 1 --seed 105 --duration 120 --csi',
  'success-before-its-assignment': '--nodes 4 --seed 8000601 --duration 150 --run-once',
  'gang-counts-on-reserved-node': '--no-api --nodes 2 --seed 337 --duration 60 --no-faults --queue',
  'ranks-of-an-ended-attempt': '--nodes 4 --seed 990042 --duration 60 --loss 1 --faults reorder,partition,bridge,stall,clock,drift,restart,all-restart,slow-cpu --queue',
  'gangs-wait-for-each-other': '--no-api --nodes 2 --seed 831 --duration 60 --no-faults --queue',
  'succeeded-ranks-run-again': '--no-api --nodes 4 --seed 9516 --faults loss,reorder,one-way,bridge,drift,power,all-restart,slow-cpu --queue',
  'preemption-after-a-full-disk': '--nodes 2 --seed 32007 --queue',
  'pod-outlasts-its-failed-job': '--nodes 8 --seed 15377035200225 --duration 30 --queue --no-faults --linger',
  'offer-at-the-end-of-a-minority': '--nodes 3 --seed 880113 --duration 60 --loss 1 --faults bridge,flap,stall,clock,slow-disk,power,lost-disk,all-restart,mass-start,slow-cpu --queue',
  'turn-at-the-end-of-a-minority': '--nodes 5 --seed 660051 --duration 60 --loss 1 --faults loss,partition,one-way,bridge,stall,drift,slow-disk,full-disk,crash,power,lost-disk,all-restart,versions,slow-sync --queue --linger',
  'watch-after-two-creations-of-one-name': '--nodes 20 --seed 34 --duration 6 --loss 1 --faults duplicate,partition,one-way,bridge,clock,drift,slow-disk,full-disk,crash,power,all-restart,mass-start,slow-cpu,slow-sync',
  'backoffs-end-together': '--nodes 1 --seed 31026 --queue',
  'coordinator-never-knew-the-holder': '--nodes 6 --seed 36059 --queue',
  'paused-undo-after-restart': '--nodes 4 --seed 2293 --edits',
  'ordered-set-after-restart': '--nodes 4 --seed 237 --edits',
  'old-set-unknown-after-restart': '--nodes 4 --seed 7061 --edits',
  'surge-on-tainted-node': '--nodes 4 --seed 5240 --edits',
  'first-stable-template-lost': '--nodes 4 --seed 3987 --edits',
  'moved-pod-before-the-plan': '--nodes 4 --seed 71110963 --no-faults --rollouts',
  'api-endpoints-behind-nat': '--nodes 5 --seed 5 --nat 2',
  'return-through-a-relay': '--nodes 6 --seed 100 --nat 3 --blips',
  'restart-between-two-ticks': '--nodes 5 --seed 71318 --nat 2 --history',
  'finished-without-serving': '--nodes 4 --seed 3796 --edits',
  'old-pods-unknown-after-restart': '--nodes 4 --seed 3022 --edits',
  'surge-left-on-a-tainted-node': '--nodes 4 --seed 11837 --edits',
  'write-repeats-a-listed-version': '--nodes 4 --seed 32000184 --duration 60',
  'ping-behind-gossip': '--nodes 15 --seed 25118428130205 --duration 200 --slow --no-faults',
  'lease-behind-gossip': '--nodes 15 --seed 25118428140330 --duration 200 --slow --no-faults',
  'restart-before-the-volume-is-leased': '--nodes 15 --seed 21 --duration 200 --slow --no-faults',
  'read-lost-after-a-restart': '--nodes 4 --seed 26507368900107 --duration 200 --slow --no-faults --linger',
  'restart-on-a-slow-cpu': '--nodes 4 --seed 47 --duration 200 --slow --no-faults',
  'broken-repair': '--nodes 4 --seed 3107 --edits',
  'old-template-requested-in-passing': '--nodes 5 --seed 64368720600109 --duration 30 --loss 1 --faults one-way,drift,lost-disk,all-restart,slow-sync --edits --linger',
  'broken-pod-below-partition': '--nodes 4 --seed 3191 --edits',
  'freed-room-taken-before-preemption': '--nodes 3 --seed 21910768210459 --duration 60 --queue',
  'shares-above-the-capacity': '--nodes 4 --seed 21910768220125 --duration 60 --queue',
  'cron-run-created-twice': '--nodes 4 --seed 777007 --duration 150 --run-once --linger',
  'unused-place-skews-the-spread': '--nodes 4 --seed 25118428130032 --duration 30',
  'first-choice-fills-up': '--nodes 4 --seed 17534925500077 --duration 60 --linger',
  'rollout-of-lingering-pods': '--nodes 3 --seed 31000146 --no-faults --rollouts --linger',
  'preemptor-forgets-its-gpu': '--nodes 2 --seed 15040442300131 --duration 120 --cards --linger',
  'victim-replaces-a-higher-priority': '--nodes 4 --seed 880074 --duration 60 --queue',
  'ticket-covers-an-older-pod': '--nodes 7 --seed 26507368900080 --duration 30 --loss 1 --faults flap,stall,drift,slow-disk,full-disk,power,restart,slow-sync --queue --linger',
  'admission-after-its-pod': '--nodes 3 --seed 144419675200112 --duration 30 --admission --liar --linger',
  'unrecorded-rollout': '--nodes 5 --seed 339270835300494 --duration 60 --faults all --linger',
  'job-during-the-comparison': '--nodes 2 --seed 339270835300334 --duration 60 --faults all',
  'finished-pod-of-a-dead-node-is-removed': '--nodes 3 --seed 238872413700224 --duration 60 --loss 1 --faults reorder,one-way,stall,crash,mass-start,versions',
  'separate-pod-ends-before-the-winner-runs': '--nodes 10 --seed 238872413700366 --duration 15 --faults all --linger',
  'replica-returns-after-flapping': '--nodes 3 --seed 238872413700891 --duration 900 --blips --no-faults --linger',
  'pending-pod-under-a-quota': '--nodes 3 --seed 238872413701294 --duration 60 --faults all --linger',
  'watch-resumes-across-a-restart': '--nodes 1 --seed 238872413701586 --duration 10',
  'sleeping-coordinator': '--nodes 6 --seed 238872413701980 --duration 300 --blips --temporary 2 --linger',
  'rollout-while-scaling-up': '--nodes 4 --seed 770431548 --duration 10 --loss 1 --faults reorder,flap,stall,drift,slow-disk,full-disk,crash,power,lost-disk,restart,all-restart,versions,slow-cpu,slow-sync',
}
  test('sim/regression-' + name, sim_run, args: options.split() + ['--no-shrink', '--quiet'], suite: 'replay', timeout: 300)
endforeach
test('sim/registers', sim_run, args: ['--registers', '--histories', '300', '--quiet'], suite: 'sim', timeout: 600)
test('sim/regression-lost-votes-of-a-former-voter', sim_run, args: ['--registers', '--seed', '15377035200047450', '--quiet'], suite: 'replay')
test('sim/linearizability', executable('test_sim_linearizability', 'unit/test_linearizability.c', dependencies: [sim_dep, check_dep]), suite: 'property', timeout: 120)
test('sim/determinism', executable('test_sim_determinism', 'unit/test_determinism.c', dependencies: [sim_dep, check_dep]), suite: 'sim', timeout: 600)
test('sim/shrink', executable('test_sim_shrink', 'unit/test_shrink.c', dependencies: [sim_dep, check_dep]), suite: 'unit')
test('sim/queue-order', executable('test_sim_queue_order', 'unit/test_queue_order.c', dependencies: [sim_dep, step_dep, register_dep, http1_dep, api_dep, check_dep]), suite: 'unit')
test('sim/script', executable('test_sim_script', 'unit/test_script.c', dependencies: [sim_dep, check_dep],
    c_args: gnu_source), suite: 'unit', timeout: 120)
foreach name : ['absences', 'addresses-inherited', 'addresses-rotated', 'full-restart', 'healing', 'joins', 'kill-refused', 'kill-restart', 'kill-silent', 'links-seven', 'links-three', 'loss', 'mass-start', 'partition-60s', 'partition-one-way', 'relays', 'sleepers', 'turnover']
  test('sim/scenario-' + name, sim_run, args: ['--quiet', '--scenario', files('scenarios/' + name + '.sim')], suite: 'scenario', timeout: 600)
endforeach
# The first level runs the seeds that detect a planted bug. See ../mutations/README.md.
foreach line : fs.read('seeds').split('\n')
  if line.startswith('--')
    row = line.split('\t')
    options = row[0].split()
    name = row.length() > 1 ? 'detects-' + row[1].split()[0] : 'run-' + '-'.join(options).replace('--', '').replace('tests/sim/scenarios/', '')
    test('sim/' + name, sim_run, suite: row.length() > 1 ? 'seeds' : 'replay', timeout: 300, workdir: meson.project_source_root(),
      args: options + ['--quiet'] + ('--registers' in options ? [] : ['--no-shrink']))
  endif
endforeach
