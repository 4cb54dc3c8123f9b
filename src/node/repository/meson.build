repository_inc = include_directories('include')
repository_libraries = [base_dep, os_dep, dirtree_dep, http_dep, worker_dep, crypto_dep, jansson_dep, sodium_dep, zstd_dep]
repository_lib = static_library('repository', files(
    'archiver.c',
    'backup.c',
    'blobs/index.c',
    'blobs/read.c',
    'blobs/usage.c',
    'blobs/write.c',
    'check.c',
    'chunker.c',
    'files.c',
    'format/cipher.c',
    'format/codec.c',
    'format/json_scan.c',
    'format/key_file.c',
    'format/pack.c',
    'format/rfc3339.c',
    'format/tree.c',
    'hard_links.c',
    'lock.c',
    'prune.c',
    'repository.c',
    'restore.c',
    'snapshot_paths.c',
    'snapshots.c',
    'storage/directory.c',
    'storage/s3.c',
    'storage/s3_sign.c',
    'storage/s3_worker.c',
    'storage/s3_xml.c',
    'storage/storage.c',
  ),
  include_directories: repository_inc, dependencies: [repository_libraries],
  c_args: gnu_source + ['-DSHOAL_VERSION="@0@"'.format(meson.project_version())])
repository_dep = declare_dependency(link_with: repository_lib, include_directories: repository_inc, dependencies: [base_dep, os_dep])
# Exposes the internal headers to tests.
repository_private_dep = declare_dependency(include_directories: '.', dependencies: [repository_dep, repository_libraries])
