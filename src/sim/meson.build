sim_inc = include_directories('include')
sim_lib = static_library('sim',
  files('check_alone.c', 'check_canary.c', 'check_drain.c', 'check_duplicates.c', 'check_moves.c', 'check_priority.c', 'check_quiet.c', 'check_rollout.c', 'check_services.c', 'check_spread.c', 'check_starts.c', 'check_state.c', 'check_undo.c', 'claims.c', 'daemons.c', 'disk.c', 'faults.c', 'identity.c', 'jobs.c', 'machine.c', 'main.c', 'members.c', 'mix.c', 'network.c', 'plot.c', 'pods.c', 'promises.c', 'reasons.c', 'rules.c', 'runs.c', 'script.c', 'script_run.c', 'shrink.c', 'sim.c', 'stats.c', 'users.c', 'world.c',
    'absences.c',
    'check_waits.c', 'once.c', 'soak.c',
    'check_clocks.c', 'check_copies.c',
    'leases.c', 'liar.c', 'linear.c', 'trial.c', 'trial_client.c', 'trial_main.c', 'trial_node.c'),
  include_directories: sim_inc, dependencies: [base_dep, effect_dep, wire_dep, spec_dep, brain_dep, register_dep], c_args: core_args + gnu_source)
sim_dep = declare_dependency(link_with: sim_lib, include_directories: sim_inc, dependencies: [base_dep])
