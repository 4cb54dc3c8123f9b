# Each part but `model` defines the table of hooks `certificates_PART`. See ../README.md.
parts = {
  'model': files(
    'model/acme_annotations.c',
    'model/kinds.c',
  ),
  'core': files(
    'core/acme_renewal_times.c',
    'core/call.c',
    'core/certificates.c',
    'core/dns01_records.c',
    'core/order.c',
    'core/plan.c',
    'core/prepare.c',
    'core/requested_hosts.c',
    'core/session.c',
    'core/tasks.c',
  ),
  'api': files(
    'api/status.c',
  ),
  'agent': files(
    'agent/acme_calls.c',
    'agent/acme_worker.c',
    'agent/challenges.c',
    'agent/record_worker.c',
  ),
}
