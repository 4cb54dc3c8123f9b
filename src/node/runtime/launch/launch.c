#include "launch.h"

#include "pod/pod_codec.h"

/* Never renumber these keys, because an older shim reads what a newer agent writes. */
enum { CGROUPS_UNIFIED = 1, CGROUPS_V1 };
enum { TMPFS_PATH = 1, TMPFS_SIZE, TMPFS_MODE, TMPFS_NO_EXEC, TMPFS_GROUP };
enum {
    POD_ID = 1,
    POD_HOSTNAME,
    POD_HOST_NETWORK,
    POD_TMPFS,
    POD_EMPTY_DIR,
    POD_CGROUPS,
    POD_HOST_IPC,
    POD_SYSCTLS,
    POD_USERS,
    POD_NFS,
    POD_IMAGES,
    POD_SHARED,
};
enum { NFS_TARGET = 1, NFS_SOURCE };
enum { IMAGE_TARGET = 1, IMAGE_LAYERS };
enum {
    BIND_SOURCE = 1,
    BIND_SUB_PATH,
    BIND_TARGET,
    BIND_READ_ONLY,
    BIND_RECURSIVE,
    BIND_NODE_IDS,
    BIND_PROPAGATION,
    BIND_SHARED_SOURCE, /* Replaces BIND_SOURCE, so that older shims reject the mount. */
};
enum { CGROUP_MOUNT_NAME = 1, CGROUP_MOUNT_OPTIONS };
enum {
    INGRESS_PROXY_EXE = 1,
    INGRESS_PROXY_BUILD,
    INGRESS_PROXY_DIR,
    INGRESS_PROXY_DNS_IP,
    INGRESS_PROXY_HTTP_PORT,
    INGRESS_PROXY_HTTPS_PORT
};

enum {
    START_POD_ID = 1,
    START_ATTEMPT,
    START_CONTAINER,
    START_UNUSED_4,
    START_HOSTNAME,
    START_UPPER,
    START_WORK,
    START_ROOT,
    START_BINDS,
    START_CGROUPS,
    START_CGROUP_V2,
    START_CGROUP_MOUNTS,
    START_CAPS,
    START_BPF,
    START_LOG_PATH,
    START_LOG_BYTES,
    START_LOG_FILES,
    START_NAME,
    START_TIMEOUT,
    START_OUTPUT,
    START_OWN_CGROUP,
    START_STREAMS,
    START_TERMINAL,
    START_ROWS,
    START_COLUMNS,
    START_COPY_OUT,
    START_COPY_IN,
    START_USERS,
    START_BPF_LAST,
};

static void encode_cgroups(struct encoder *encoder, uint32_t key,
                           const struct launch_cgroups *cgroups)
{
    encode_map_key_begin(encoder, key);
    encode_text(encoder, CGROUPS_UNIFIED, cgroups->unified);
    encode_texts(encoder, CGROUPS_V1, cgroups->v1, cgroups->v1_count);
    encode_end(encoder);
}

static void decode_cgroups(const struct decoded *from, uint32_t key, struct launch_cgroups *cgroups)
{
    struct decoded map = decode_map(from, key);
    cgroups->unified = decode_text(&map, CGROUPS_UNIFIED);
    cgroups->v1 = decode_texts(&map, CGROUPS_V1, LAUNCH_CGROUP_DIRS_MAX, &cgroups->v1_count);
}

/* Decodes a mandatory string and sets `bad` if it is missing. */
static const char *required(const struct decoded *from, uint32_t key)
{
    const char *text = decode_text(from, key);
    if (text == NULL)
        from->decoder->bad = true;
    return text;
}

static void encode_nfs(const struct launch_pod *launch, struct encoder *encoder)
{
    if (launch->nfs_count == 0)
        return;
    encode_array_begin(encoder, POD_NFS);
    for (size_t i = 0; i < launch->nfs_count; i++) {
        encode_map_begin(encoder);
        encode_text(encoder, NFS_TARGET, launch->nfs[i].target);
        nfs_encode(&launch->nfs[i].nfs, NFS_SOURCE, encoder);
        encode_end(encoder);
    }
    encode_end(encoder);
}

static void decode_nfs(const struct decoded *from, struct launch_pod *launch)
{
    size_t count = decode_array_count(from, POD_NFS, RUNTIME_VOLUMES_MAX);
    struct launch_nfs *nfs = ARENA_NEW_ARRAY(from->decoder->arena, struct launch_nfs, count);
    for (size_t i = 0; i < count; i++) {
        struct decoded map = decode_array_at(from, POD_NFS, i);
        nfs[i].target = required(&map, NFS_TARGET);
        nfs_decode(&map, NFS_SOURCE, &nfs[i].nfs);
        if (nfs[i].nfs.server == NULL || nfs[i].nfs.address == NULL || nfs[i].nfs.path == NULL)
            from->decoder->bad = true;
    }
    launch->nfs = nfs;
    launch->nfs_count = count;
}

static void encode_images(const struct launch_pod *launch, struct encoder *encoder)
{
    if (launch->images_count == 0)
        return;
    encode_array_begin(encoder, POD_IMAGES);
    for (size_t i = 0; i < launch->images_count; i++) {
        const struct launch_image *image = &launch->images[i];
        encode_map_begin(encoder);
        encode_text(encoder, IMAGE_TARGET, image->target);
        encode_texts(encoder, IMAGE_LAYERS, image->layers, image->layers_count);
        encode_end(encoder);
    }
    encode_end(encoder);
}

static void decode_images(const struct decoded *from, struct launch_pod *launch)
{
    size_t count = decode_array_count(from, POD_IMAGES, RUNTIME_VOLUMES_MAX);
    struct launch_image *images = ARENA_NEW_ARRAY(from->decoder->arena, struct launch_image, count);
    for (size_t i = 0; i < count; i++) {
        struct decoded map = decode_array_at(from, POD_IMAGES, i);
        images[i].target = required(&map, IMAGE_TARGET);
        images[i].layers =
            decode_texts(&map, IMAGE_LAYERS, RUNTIME_LAYERS_MAX, &images[i].layers_count);
        if (images[i].layers_count == 0)
            from->decoder->bad = true;
    }
    launch->images = images;
    launch->images_count = count;
}

void launch_pod_encode(const struct launch_pod *launch, struct encoder *encoder)
{
    encode_text(encoder, POD_ID, launch->pod_id);
    encode_text(encoder, POD_HOSTNAME, launch->hostname);
    encode_bool(encoder, POD_HOST_NETWORK, launch->host_network);
    encode_bool(encoder, POD_HOST_IPC, launch->host_ipc);
    encode_u64(encoder, POD_USERS, launch->users_base);
    sysctls_encode(launch->sysctls, launch->sysctls_count, POD_SYSCTLS, encoder);
    encode_array_begin(encoder, POD_TMPFS);
    for (size_t i = 0; i < launch->tmpfs_count; i++) {
        encode_map_begin(encoder);
        encode_text(encoder, TMPFS_PATH, launch->tmpfs[i].path);
        encode_u64(encoder, TMPFS_SIZE, launch->tmpfs[i].size_bytes);
        encode_u64(encoder, TMPFS_MODE, launch->tmpfs[i].mode);
        encode_bool(encoder, TMPFS_NO_EXEC, launch->tmpfs[i].no_exec);
        encode_u64(encoder, TMPFS_GROUP, launch->tmpfs[i].group);
        encode_end(encoder);
    }
    encode_end(encoder);
    encode_nfs(launch, encoder);
    encode_images(launch, encoder);
    encode_texts(encoder, POD_SHARED, launch->shared, launch->shared_count);
    encode_text(encoder, POD_EMPTY_DIR, launch->empty_dir);
    encode_cgroups(encoder, POD_CGROUPS, &launch->cgroups);
}

void launch_pod_decode(const struct decoded *from, struct launch_pod *ret_launch)
{
    struct launch_pod *launch = ret_launch;
    *launch = (struct launch_pod){.pod_id = required(from, POD_ID)};
    launch->hostname = required(from, POD_HOSTNAME);
    launch->host_network = decode_bool(from, POD_HOST_NETWORK);
    launch->host_ipc = decode_bool(from, POD_HOST_IPC);
    launch->users_base = (uint32_t)decode_u64(from, POD_USERS, UINT32_MAX);
    launch->sysctls = sysctls_decode(from, POD_SYSCTLS, &launch->sysctls_count);
    size_t count = decode_array_count(from, POD_TMPFS, LAUNCH_TMPFS_MAX);
    struct launch_tmpfs *tmpfs = ARENA_NEW_ARRAY(from->decoder->arena, struct launch_tmpfs, count);
    for (size_t i = 0; i < count; i++) {
        struct decoded map = decode_array_at(from, POD_TMPFS, i);
        tmpfs[i].path = required(&map, TMPFS_PATH);
        tmpfs[i].size_bytes = decode_u64(&map, TMPFS_SIZE, UINT64_MAX);
        tmpfs[i].mode = (uint32_t)decode_u64(&map, TMPFS_MODE, 07777);
        tmpfs[i].no_exec = decode_bool(&map, TMPFS_NO_EXEC);
        tmpfs[i].group = (uint32_t)decode_u64(&map, TMPFS_GROUP, UINT32_MAX);
    }
    launch->tmpfs = tmpfs;
    launch->tmpfs_count = count;
    decode_nfs(from, launch);
    decode_images(from, launch);
    launch->shared = decode_texts(from, POD_SHARED, RUNTIME_VOLUMES_MAX, &launch->shared_count);
    launch->empty_dir = required(from, POD_EMPTY_DIR);
    decode_cgroups(from, POD_CGROUPS, &launch->cgroups);
}

static void encode_binds(const struct launch_container *launch, struct encoder *encoder)
{
    encode_array_begin(encoder, START_BINDS);
    for (size_t i = 0; i < launch->binds_count; i++) {
        encode_map_begin(encoder);
        bool is_shared = launch->binds[i].propagation != RUNTIME_PROPAGATION_NONE;
        encode_text(encoder, is_shared ? BIND_SHARED_SOURCE : BIND_SOURCE, launch->binds[i].source);
        encode_u64(encoder, BIND_PROPAGATION, launch->binds[i].propagation);
        encode_text(encoder, BIND_SUB_PATH, launch->binds[i].sub_path);
        encode_text(encoder, BIND_TARGET, launch->binds[i].target);
        encode_bool(encoder, BIND_READ_ONLY, launch->binds[i].read_only);
        encode_bool(encoder, BIND_RECURSIVE, launch->binds[i].recursive);
        encode_bool(encoder, BIND_NODE_IDS, launch->binds[i].has_node_ids);
        encode_end(encoder);
    }
    encode_end(encoder);
}

void launch_container_encode(const struct launch_container *launch, struct encoder *encoder)
{
    encode_text(encoder, START_POD_ID, launch->pod_id);
    encode_u64(encoder, START_ATTEMPT, launch->attempt);
    encode_u64(encoder, START_USERS, launch->users_base);
    encode_map_key_begin(encoder, START_CONTAINER);
    container_encode(&launch->container, encoder);
    encode_end(encoder);
    encode_text(encoder, START_HOSTNAME, launch->hostname);
    encode_text(encoder, START_UPPER, launch->upper_dir);
    encode_text(encoder, START_WORK, launch->work_dir);
    encode_text(encoder, START_ROOT, launch->root_dir);
    encode_binds(launch, encoder);
    encode_cgroups(encoder, START_CGROUPS, &launch->cgroups);
    encode_bool(encoder, START_CGROUP_V2, launch->cgroup_v2);
    encode_array_begin(encoder, START_CGROUP_MOUNTS);
    for (size_t i = 0; i < launch->cgroup_mounts_count; i++) {
        encode_map_begin(encoder);
        encode_text(encoder, CGROUP_MOUNT_NAME, launch->cgroup_mounts[i].name);
        encode_text(encoder, CGROUP_MOUNT_OPTIONS, launch->cgroup_mounts[i].options);
        encode_end(encoder);
    }
    encode_end(encoder);
    encode_u64(encoder, START_CAPS, launch->caps_mask);
    encode_bytes(encoder, START_BPF, launch->bpf, launch->bpf_bytes);
    encode_bool(encoder, START_BPF_LAST, launch->bpf_last);
    encode_text(encoder, START_LOG_PATH, launch->log_path);
    encode_u64(encoder, START_LOG_BYTES, launch->log_bytes_max);
    encode_u64(encoder, START_LOG_FILES, launch->log_files_max);
}

static void decode_binds(const struct decoded *from, struct launch_container *launch)
{
    size_t count = decode_array_count(from, START_BINDS, LAUNCH_BINDS_MAX);
    struct launch_bind *binds = ARENA_NEW_ARRAY(from->decoder->arena, struct launch_bind, count);
    for (size_t i = 0; i < count; i++) {
        struct decoded map = decode_array_at(from, START_BINDS, i);
        binds[i].propagation =
            (enum runtime_propagation)decode_u64(&map, BIND_PROPAGATION, RUNTIME_PROPAGATION_NODE);
        bool is_shared = binds[i].propagation != RUNTIME_PROPAGATION_NONE;
        binds[i].source = required(&map, is_shared ? BIND_SHARED_SOURCE : BIND_SOURCE);
        binds[i].sub_path = decode_text(&map, BIND_SUB_PATH);
        binds[i].target = required(&map, BIND_TARGET);
        binds[i].read_only = decode_bool(&map, BIND_READ_ONLY);
        binds[i].recursive = decode_bool(&map, BIND_RECURSIVE);
        binds[i].has_node_ids = decode_bool(&map, BIND_NODE_IDS);
    }
    launch->binds = binds;
    launch->binds_count = count;
}

static void decode_cgroup_mounts(const struct decoded *from, struct launch_container *launch)
{
    size_t count = decode_array_count(from, START_CGROUP_MOUNTS, LAUNCH_CGROUP_DIRS_MAX);
    struct launch_cgroup_mount *mounts =
        ARENA_NEW_ARRAY(from->decoder->arena, struct launch_cgroup_mount, count);
    for (size_t i = 0; i < count; i++) {
        struct decoded map = decode_array_at(from, START_CGROUP_MOUNTS, i);
        mounts[i].name = required(&map, CGROUP_MOUNT_NAME);
        mounts[i].options = required(&map, CGROUP_MOUNT_OPTIONS);
    }
    launch->cgroup_mounts = mounts;
    launch->cgroup_mounts_count = count;
}

/* Decodes a container and checks that it has a command. */
static void decode_container(const struct decoded *from, struct runtime_container *container)
{
    struct decoded map = decode_map(from, START_CONTAINER);
    container_decode(&map, container);
    if (container->argv_count == 0)
        from->decoder->bad = true;
}

void launch_container_decode(const struct decoded *from, struct launch_container *ret_launch)
{
    struct launch_container *launch = ret_launch;
    *launch = (struct launch_container){.pod_id = required(from, START_POD_ID)};
    launch->attempt = (uint32_t)decode_u64(from, START_ATTEMPT, UINT32_MAX);
    launch->users_base = (uint32_t)decode_u64(from, START_USERS, UINT32_MAX);
    decode_container(from, &launch->container);
    if (launch->container.name == NULL || launch->container.layers_count == 0)
        from->decoder->bad = true;
    launch->hostname = required(from, START_HOSTNAME);
    launch->upper_dir = required(from, START_UPPER);
    launch->work_dir = required(from, START_WORK);
    launch->root_dir = required(from, START_ROOT);
    decode_binds(from, launch);
    decode_cgroups(from, START_CGROUPS, &launch->cgroups);
    launch->cgroup_v2 = decode_bool(from, START_CGROUP_V2);
    decode_cgroup_mounts(from, launch);
    launch->caps_mask = decode_u64(from, START_CAPS, UINT64_MAX);
    launch->bpf = decode_bytes(from, START_BPF, LAUNCH_BPF_BYTES_MAX, &launch->bpf_bytes);
    launch->bpf_last = decode_bool(from, START_BPF_LAST);
    launch->log_path = required(from, START_LOG_PATH);
    launch->log_bytes_max = decode_u64(from, START_LOG_BYTES, INT64_MAX);
    launch->log_files_max = (uint32_t)decode_u64(from, START_LOG_FILES, 1000);
}

void launch_exec_encode(const struct launch_exec *launch, struct encoder *encoder)
{
    encode_text(encoder, START_POD_ID, launch->pod_id);
    encode_text(encoder, START_NAME, launch->container_name);
    encode_u64(encoder, START_ATTEMPT, launch->attempt);
    encode_u64(encoder, START_USERS, launch->users_base);
    encode_map_key_begin(encoder, START_CONTAINER);
    container_encode(&launch->container, encoder);
    encode_end(encoder);
    encode_text(encoder, START_HOSTNAME, launch->hostname);
    encode_cgroups(encoder, START_CGROUPS, &launch->cgroups);
    encode_u64(encoder, START_CAPS, launch->caps_mask);
    encode_bytes(encoder, START_BPF, launch->bpf, launch->bpf_bytes);
    encode_bool(encoder, START_BPF_LAST, launch->bpf_last);
    encode_u64(encoder, START_TIMEOUT, launch->timeout_ms);
    encode_u64(encoder, START_OUTPUT, launch->output_bytes_max);
    encode_text(encoder, START_OWN_CGROUP, launch->own_cgroup);
    encode_bool(encoder, START_STREAMS, launch->streams.wanted);
    encode_bool(encoder, START_TERMINAL, launch->streams.terminal);
    encode_u64(encoder, START_ROWS, launch->streams.rows);
    encode_u64(encoder, START_COLUMNS, launch->streams.columns);
    encode_text(encoder, START_COPY_OUT, launch->copy_out);
    encode_text(encoder, START_COPY_IN, launch->copy_in);
}

void launch_exec_decode(const struct decoded *from, struct launch_exec *ret_launch)
{
    struct launch_exec *launch = ret_launch;
    *launch = (struct launch_exec){.pod_id = required(from, START_POD_ID)};
    launch->container_name = required(from, START_NAME);
    launch->attempt = (uint32_t)decode_u64(from, START_ATTEMPT, UINT32_MAX);
    launch->users_base = (uint32_t)decode_u64(from, START_USERS, UINT32_MAX);
    decode_container(from, &launch->container);
    launch->hostname = required(from, START_HOSTNAME);
    decode_cgroups(from, START_CGROUPS, &launch->cgroups);
    launch->caps_mask = decode_u64(from, START_CAPS, UINT64_MAX);
    launch->bpf = decode_bytes(from, START_BPF, LAUNCH_BPF_BYTES_MAX, &launch->bpf_bytes);
    launch->bpf_last = decode_bool(from, START_BPF_LAST);
    launch->timeout_ms = (uint32_t)decode_u64(from, START_TIMEOUT, UINT32_MAX);
    launch->output_bytes_max = (uint32_t)decode_u64(from, START_OUTPUT, 1 << 20);
    launch->own_cgroup = decode_text(from, START_OWN_CGROUP);
    launch->copy_out = decode_text(from, START_COPY_OUT);
    launch->copy_in = decode_text(from, START_COPY_IN);
    launch->streams =
        (struct launch_streams){.wanted = decode_bool(from, START_STREAMS),
                                .terminal = decode_bool(from, START_TERMINAL),
                                .rows = (uint16_t)decode_u64(from, START_ROWS, UINT16_MAX),
                                .columns = (uint16_t)decode_u64(from, START_COLUMNS, UINT16_MAX)};
}

void launch_ingress_proxy_encode(const struct launch_ingress_proxy *launch, struct encoder *encoder)
{
    encode_text(encoder, INGRESS_PROXY_EXE, launch->exe);
    encode_text(encoder, INGRESS_PROXY_BUILD, launch->build);
    encode_text(encoder, INGRESS_PROXY_DIR, launch->dir);
    encode_u64(encoder, INGRESS_PROXY_DNS_IP, launch->dns_ip);
    encode_u64(encoder, INGRESS_PROXY_HTTP_PORT, launch->http_port);
    encode_u64(encoder, INGRESS_PROXY_HTTPS_PORT, launch->https_port);
}

void launch_ingress_proxy_decode(const struct decoded *from,
                                 struct launch_ingress_proxy *ret_launch)
{
    *ret_launch = (struct launch_ingress_proxy){.exe = required(from, INGRESS_PROXY_EXE)};
    ret_launch->build = required(from, INGRESS_PROXY_BUILD);
    ret_launch->dir = required(from, INGRESS_PROXY_DIR);
    ret_launch->dns_ip = (uint32_t)decode_u64(from, INGRESS_PROXY_DNS_IP, UINT32_MAX);
    ret_launch->http_port = (uint16_t)decode_u64(from, INGRESS_PROXY_HTTP_PORT, UINT16_MAX);
    ret_launch->https_port = (uint16_t)decode_u64(from, INGRESS_PROXY_HTTPS_PORT, UINT16_MAX);
}
