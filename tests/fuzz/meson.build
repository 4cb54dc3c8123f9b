# Each harness: a test that replays its corpus, and with -Dfuzz=true (clang) a libFuzzer binary fuzz_<name>, such as
#   CC=clang meson setup build-fuzz -Dfuzz=true -Db_sanitize=address,undefined -Db_lundef=false
#   fuzz_wire -max_total_time=60 -max_len=65536 NEW_INPUTS_DIR tests/fuzz/corpus/wire
# name, dependencies, C arguments
fuzz_harnesses = [
  ['wire', [wire_dep], []],
  ['manifest', [spec_dep], []],
  ['datagram', [seal_dep], []],
  ['stream', [seal_dep], []],
  ['member', [member_dep, effect_dep], []],
  ['image', [image_dep, image_private_dep, dirtree_dep], []],
  ['registry', [registry_dep, registry_private_dep], []],
  ['brain', [brain_dep], []],
  ['store', [store_dep], []],
  ['api', [api_test_dep], []],
  ['dns', [dns_dep], []],
  ['protobuf', [spec_dep], []],
  ['token', [api_dep, jansson_dep], []],
  ['proxy', [proxy_dep], []],
  ['dockerfile', [dockerfile_dep], []],
  ['tarball', [tarball_dep, tarball_private_dep], []],
  ['channels', [websocket_dep, spdy_dep], []],
  ['grpc_health', [runtime_dep, runtime_private_dep], []],
  ['profile', [runtime_dep, runtime_private_dep], []],
]
foreach harness : fuzz_harnesses
  name = harness[0]
  replay = executable('replay_' + name, name + '.c', 'replay_main.c',
    dependencies: harness[1], c_args: harness[2] + gnu_source)
  test('fuzz/' + name, replay, args: [meson.current_source_dir() / 'corpus' / name], suite: 'fuzz', timeout: 120)
  if get_option('fuzz')
    executable('fuzz_' + name, name + '.c', dependencies: harness[1],
      c_args: harness[2] + gnu_source, link_args: ['-fsanitize=fuzzer'])
  endif
endforeach
