# Two pretended releases that differ in one feature gate, for tests/release/node-add.
foreach name, defines : {'earlier': ['-DEARLIER_RELEASE'], 'later': []}
  executable('shoal-' + name, 'releases.c', objects: shoal_exe.extract_all_objects(recursive: false),
    dependencies: shoal_deps, c_args: cmd_args + defines, build_by_default: false,
    link_args: ['-Wl,--wrap=core_new,--wrap=agent_formats'] + (static_exe ? ['-static-pie', '-s'] : []))
endforeach
