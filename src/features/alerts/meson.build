# Each part but `model` defines the table of hooks `alerts_PART`. See ../README.md.
parts = {
  'core': files(
    'core/alerts.c',
    'core/grouping_and_limits.c',
    'core/message.c',
    'core/outbox_storage.c',
    'core/problem_durations.c',
    'core/receiver.c',
    'core/sender_election.c',
  ),
  'api': files(
    'api/alerter.c',
    'api/receivers.c',
  ),
  'agent': files(
    'agent/post.c',
  ),
  'cli': files(
    'cli/commands.c',
  ),
}
