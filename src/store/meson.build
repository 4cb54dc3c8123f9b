store_inc = include_directories('include')
store_lib = static_library('store',
  files('blobs.c', 'budgets.c', 'claim_read.c', 'claim_write.c', 'claims.c', 'compare.c', 'delta.c', 'digest.c', 'entries.c', 'expiry.c', 'hints.c', 'hlc.c',
    'index.c', 'items.c', 'limits.c', 'nodes.c', 'object_read.c', 'object_write.c', 'objects.c', 'pack.c', 'persist.c', 'quarantine.c', 'reader.c', 'revision.c',
    'archive.c', 'records.c', 'serials.c', 'set_aside.c', 'slab.c', 'statuses.c', 'store.c', 'sync.c', 'tombstones.c', 'validate.c'),
  include_directories: store_inc, dependencies: [base_dep, effect_dep, wire_dep], c_args: core_args)
store_dep = declare_dependency(link_with: store_lib, include_directories: store_inc,
  dependencies: [base_dep, effect_dep, wire_dep])
