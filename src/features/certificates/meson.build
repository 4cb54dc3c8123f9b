# Each part but `model` defines the table of hooks `certificates_PART`. See ../README.md.
parts = {
  'model': files(
    'model/acme_annotations.c',
    'model/kinds.c',
  ),
  'core': files(
    'core/account_and_budgets.c',
    'core/call.c',
    'core/acme_renewal_times.c',
    'core/acme_requests.c',
    'core/certificates.c',
    'core/dns01_records.c',
    'core/order.c',
    'core/plan.c',
    'core/requested_hosts.c',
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
