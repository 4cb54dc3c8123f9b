# A build without the features of src/features, from the same objects as the product.
bare_map = meson.current_build_dir() / 'shoal.map'
bare_exe = executable('shoal', 'no_features.c', objects: shoal_exe.extract_all_objects(recursive: false),
  dependencies: shoal_deps, link_args: (static_exe ? ['-static-pie'] : []) + ['-Wl,-Map=' + bare_map])
# The map names each library member that the linker has included, and the reference that needed it.
test('cluster/bare', find_program('sh'), depends: bare_exe, suite: 'unit',
  args: ['-c', 'grep -m 1 "libagent[.]a[.(]" "$0" && ! grep -A 1 "^[^ ]*_features[.]a[.(]" "$0"', bare_map])
