# Each part but `model` defines the table of hooks `alerts_PART`. See ../README.md.
parts = {
  'core': files(
    'core/alerts.c',
    'core/grouping_and_limits.c',
    'core/outbox_storage.c',
    'core/problem_durations.c',
    'core/receiver_formats_and_status.c',
    'core/sender_election.c',
    'core/webhook_payloads.c',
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
