/* Values in which every field is set, and differs from the other fields of its struct. The bytes in
 * codec_vectors.txt were written from these values, so do not change them. */
#ifndef SHOAL_TESTS_RUNTIME_CODEC_SAMPLES_H
#define SHOAL_TESTS_RUNTIME_CODEC_SAMPLES_H

#include "src/node/runtime/launch/launch.h"
#include "src/node/runtime/pod/record.h"

/* Booleans can differ only across variants: boolean n is true in variant v if bit v of n is set. */
#define VARIANTS_COUNT 4
#define FLAG(n)        ((((n) >> variant) & 1) != 0)

#define LIST(name, type, ...)                                                                      \
    .name = (type const[]){__VA_ARGS__},                                                           \
    .name##_count = sizeof((type const[]){__VA_ARGS__}) / sizeof(type)
#define TEXTS(name, ...) LIST(name, const char *, __VA_ARGS__)
#define IPV4(last)       {[10] = 0xff, 0xff, 10, 0, 0, last}

struct samples {
    const struct runtime_pod *pod;
    const struct pod_record *record;
    const struct launch_pod *launch_pod;
    const struct launch_container *launch_container;
    const struct launch_exec *launch_exec;
    const struct launch_ingress_proxy *launch_ingress_proxy;
};

static void with_samples(int variant, void (*use)(int variant, const struct samples *samples))
{
    const struct runtime_action http = {.kind = RUNTIME_ACTION_HTTP,
                                        TEXTS(argv, "unused"),
                                        .host = "::1",
                                        .port = 80,
                                        .path = "/p",
                                        LIST(headers, struct runtime_http_header, {"X", "y"}),
                                        .tls = FLAG(1),
                                        .sleep_ms = 70000};
    const struct runtime_container full = {
        .name = "main",
        .init_container = FLAG(1),
        .sidecar = FLAG(2),
        .ephemeral = "eph",
        .target = "tgt",
        .message_path = "/msg",
        .image = "web:1",
        TEXTS(layers, "/a", "/b:c,d"),
        TEXTS(argv, "sh", "", "\xc3\xa9\xff"),
        LIST(env, struct runtime_env, {"A", "1"}, {"B", ""}),
        .cwd = "/w",
        .user = "",
        .run_as_uid = FLAG(1) ? 0 : 4294967294,
        .run_as_gid = FLAG(2) ? RUNTIME_ID_UNSET : 33,
        LIST(groups, uint32_t, 0, 4294967294u),
        .must_not_be_root = FLAG(3),
        .read_only_rootfs = FLAG(4),
        .privileged = FLAG(5),
        .no_new_privs = FLAG(6),
        .pids = RUNTIME_PIDS_POD,
        .init_process = FLAG(7),
        .seccomp = RUNTIME_SECCOMP_LOCALHOST,
        .seccomp_profile = "p.json",
        TEXTS(caps_add, "NET_ADMIN"),
        TEXTS(caps_drop, "ALL"),
        .resources = {1, 2, UINT64_C(1) << 40, .pids_max = 4, .disk_limit_bytes = UINT64_MAX},
        .oom_score_adj = -998,
        .input = FLAG(8),
        .input_once = FLAG(9),
        .terminal = FLAG(10),
        LIST(mounts, struct runtime_mount,
             {"disk", "/d", "a/b", FLAG(1), .propagation = RUNTIME_PROPAGATION_NODE}),
        LIST(devices, struct runtime_device, {"/dev/x", FLAG(1), 2, 3, 0640, 5, .gid = 6}),
        LIST(files, struct runtime_file, {"/from", "/to", .writable = FLAG(1)}),
        TEXTS(allocated_devices, "a.com/gpu=0"),
        .stop_signal = 3,
        .startup_probe = {http, 11, 12, 13, 14, 15, 16, 0},
        .readiness_probe = {.action = {.kind = RUNTIME_ACTION_TCP, .port = 1}},
        .liveness_probe = {.action = {.kind = RUNTIME_ACTION_GRPC, .port = 65535}},
        .post_start = {.kind = RUNTIME_ACTION_EXEC, TEXTS(argv, "true")},
        .pre_stop = {.kind = RUNTIME_ACTION_SLEEP, .sleep_ms = 9}};
    const struct runtime_container least = {.name = "least",
                                            TEXTS(layers, "/l"),
                                            TEXTS(argv, "x"),
                                            .run_as_uid = RUNTIME_ID_UNSET,
                                            .run_as_gid = RUNTIME_ID_UNSET};
    const struct runtime_remote remote = {"nfs", "server", "10.0.0.9", "/export", "hard"};
    const struct runtime_pod pod = {
        .id = "0123456789abcdef0123456789abcdef",
        .name = "pod",
        .namespace_name = "default",
        .uid = "uid",
        .hostname = "host",
        .domain = "domain",
        .tag = (const uint8_t[]){0, 255, 1},
        .tag_bytes = 3,
        .host_network = FLAG(1),
        .host_ipc = FLAG(2),
        .users_base = 131072,
        LIST(sysctls, struct runtime_env, {"net.x", "1"}),
        .has_fs_group = FLAG(3),
        .fs_group = FLAG(1) ? 2000 : 0,
        .restart_policy = RUNTIME_RESTART_NEVER,
        .grace_ms = 5,
        .active_ms_max = UINT64_C(1) << 33,
        .memory_request_bytes = UINT64_C(1) << 34,
        .priority = -7,
        .resolv_conf = "resolv",
        .hosts_extra = "hosts",
        LIST(ports, struct runtime_port, {{.ip = IPV4(1), .port = 53}, 80, 17}),
        LIST(volumes, struct runtime_volume, {.name = "disk"},
             {.name = "all",
              .kind = RUNTIME_VOLUME_IMAGE,
              .size_limit_bytes = UINT64_MAX,
              .host_path = "/x",
              .persistent = FLAG(1),
              .has_node_ids = FLAG(2),
              .host_path_kind = RUNTIME_HOST_PATH_BLOCK_DEVICE,
              .remote = remote,
              TEXTS(layers, "/v")}),
        LIST(containers, struct runtime_container, full, least)};
    struct container_record records[] = {{.attempt = 0},
                                         {.has_last = true},
                                         {.attempt = 7,
                                          .begun = FLAG(1),
                                          .ended = FLAG(2),
                                          .final = FLAG(3),
                                          .startup_passed = FLAG(4),
                                          .ready = FLAG(5),
                                          .restart_count = 8,
                                          .backoff_ms = 9,
                                          .has_last = true,
                                          .last = {.exit_code = -3,
                                                   .signal = 64,
                                                   .reason = "Error",
                                                   .message = "message",
                                                   .started_wall_ms = 1,
                                                   .finished_wall_ms = UINT64_C(1) << 41}}};
    const struct pod_record record = {.started_wall_ms = 5,
                                      .ip = {.ip = IPV4(3)},
                                      .stopping = FLAG(1),
                                      .stop_grace_ms = 6,
                                      .stop_reason = "Because",
                                      .evicted = "full",
                                      .active_deadline = FLAG(2),
                                      .containers = records,
                                      .containers_count = 3};
    const struct launch_cgroups cgroups = {.unified = "/cg", TEXTS(v1, "/cg/a", "/cg/b")};
    const struct launch_pod launch_pod = {
        .pod_id = "id",
        .hostname = "host",
        .host_network = FLAG(1),
        .host_ipc = FLAG(2),
        .users_base = 65536,
        LIST(sysctls, struct runtime_env, {"net.y", "2"}),
        .has_fs_group = true,
        .fs_group = 9,
        LIST(volumes, struct runtime_volume,
             {.name = "n", .kind = RUNTIME_VOLUME_REMOTE, .remote = remote}),
        .volumes_dir = "/volumes",
        .shm_dir = "/shm",
        TEXTS(shared, "/s"),
        .empty_dir = "/empty",
        .cgroups = cgroups};
    const struct launch_container launch_container = {
        .pod_id = "id",
        .attempt = 3,
        .users_base = 65536,
        .container = least,
        .hostname = "host",
        .upper_dir = "/upper",
        .work_dir = "/work",
        .root_dir = "/root",
        LIST(binds, struct launch_bind,
             {.source = "/s",
              .sub_path = "sub",
              .target = "/t",
              .read_only = FLAG(1),
              .recursive = FLAG(2),
              .has_node_ids = FLAG(3)},
             {.source = "/shared", .target = "/u", .propagation = RUNTIME_PROPAGATION_POD}),
        .cgroups = cgroups,
        .cgroup_v2 = FLAG(1),
        LIST(cgroup_mounts, struct launch_cgroup_mount, {"cpu", "cpu,cpuacct"}),
        .caps_mask = UINT64_MAX,
        .bpf = (const uint8_t[]){6, 0},
        .bpf_bytes = 2,
        .bpf_last = FLAG(2),
        .log_path = "/log",
        .log_bytes_max = 10,
        .log_files_max = 1000};
    const struct launch_exec launch_exec = {.pod_id = "id",
                                            .container_name = "name",
                                            .attempt = 3,
                                            .users_base = 65536,
                                            .container = {.name = "main", TEXTS(argv, "ls")},
                                            .hostname = "host",
                                            .cgroups = cgroups,
                                            .own_cgroup = "/own",
                                            .caps_mask = 5,
                                            .bpf = (const uint8_t[]){7},
                                            .bpf_bytes = 1,
                                            .bpf_last = FLAG(1),
                                            .copy_out = "/out",
                                            .copy_in = "/in",
                                            .timeout_ms = 6,
                                            .output_bytes_max = 1 << 20,
                                            .streams = {FLAG(2), FLAG(3), 24, 80, 0}};
    const struct launch_ingress_proxy proxy = {"/exe", "build", "/dir", 0x0a000001, 80, 443, 0};
    use(variant,
        &(struct samples){&pod, &record, &launch_pod, &launch_container, &launch_exec, &proxy});
}

#endif
