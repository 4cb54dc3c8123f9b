image_inc = include_directories('include')
image_lib = static_library('image',
  files('archive.c', 'bundle.c', 'bundle_reader.c', 'commit.c', 'config.c', 'digest.c', 'files.c', 'find.c', 'gc.c', 'hold.c', 'index.c',
        'json.c', 'layer.c', 'layer_entry.c', 'layer_meta.c', 'layer_path.c', 'layer_way.c', 'load.c', 'make.c', 'make_tar.c', 'manifest.c', 'pin.c',
        'plan.c', 'plan_docker.c', 'plan_oci.c', 'platform.c',
        'pull.c', 'pull_layer.c', 'pull_transfer.c', 'reference.c', 'rootfs.c', 'settle.c', 'store.c', 'stream.c', 'tar.c', 'text.c',
        'unpacked.c', 'user.c'),
  include_directories: image_inc, c_args: gnu_source,
  dependencies: [base_dep, dirtree_dep, jansson_dep, archive_dep, crypto_dep, zlib_dep, zstd_dep, dependency('threads')])
image_dep = declare_dependency(link_with: image_lib, include_directories: image_inc,
  dependencies: [base_dep, jansson_dep, archive_dep, crypto_dep, zlib_dep, zstd_dep])
# The internal headers, for tests and the fuzz harness.
image_private_dep = declare_dependency(include_directories: '.')
