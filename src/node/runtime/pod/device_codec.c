#include "pod_codec.h"

/* Never renumber these keys (see pod_codec.c). */
enum { DEVICES_NODES = 1, DEVICES_FILES, DEVICES_HELD };
enum { NODE_PATH = 1, NODE_BLOCK, NODE_MAJOR, NODE_MINOR, NODE_MODE, NODE_UID, NODE_GID };
enum { FILE_SOURCE = 1, FILE_TARGET, FILE_WRITABLE };

void devices_encode(const struct runtime_container *container, uint32_t key,
                    struct encoder *encoder)
{
    if (container->devices_count + container->files_count + container->allocated_devices_count == 0)
        return;
    encode_map_key_begin(encoder, key);
    encode_array_begin(encoder, DEVICES_NODES);
    for (size_t i = 0; i < container->devices_count; i++) {
        const struct runtime_device *device = &container->devices[i];
        encode_map_begin(encoder);
        encode_text(encoder, NODE_PATH, device->path);
        encode_bool(encoder, NODE_BLOCK, device->block);
        encode_u64(encoder, NODE_MAJOR, device->major);
        encode_u64(encoder, NODE_MINOR, device->minor);
        encode_u64(encoder, NODE_MODE, device->mode);
        encode_u64(encoder, NODE_UID, device->uid);
        encode_u64(encoder, NODE_GID, device->gid);
        encode_end(encoder);
    }
    encode_end(encoder);
    encode_array_begin(encoder, DEVICES_FILES);
    for (size_t i = 0; i < container->files_count; i++) {
        encode_map_begin(encoder);
        encode_text(encoder, FILE_SOURCE, container->files[i].source);
        encode_text(encoder, FILE_TARGET, container->files[i].target);
        encode_bool(encoder, FILE_WRITABLE, container->files[i].writable);
        encode_end(encoder);
    }
    encode_end(encoder);
    encode_texts(encoder, DEVICES_HELD, container->allocated_devices,
                 container->allocated_devices_count);
    encode_end(encoder);
}

static void decode_nodes(const struct decoded *from, struct runtime_container *container)
{
    size_t count = decode_array_count(from, DEVICES_NODES, RUNTIME_DEVICES_MAX);
    struct runtime_device *devices =
        ARENA_NEW_ARRAY(from->decoder->arena, struct runtime_device, count);
    for (size_t i = 0; i < count; i++) {
        struct decoded map = decode_array_at(from, DEVICES_NODES, i);
        devices[i] = (struct runtime_device){
            .path = decode_text(&map, NODE_PATH),
            .block = decode_bool(&map, NODE_BLOCK),
            .major = (uint32_t)decode_u64(&map, NODE_MAJOR, UINT32_MAX),
            .minor = (uint32_t)decode_u64(&map, NODE_MINOR, UINT32_MAX),
            .mode = (uint32_t)decode_u64(&map, NODE_MODE, 0777),
            .uid = (uint32_t)decode_u64(&map, NODE_UID, UINT32_MAX),
            .gid = (uint32_t)decode_u64(&map, NODE_GID, UINT32_MAX),
        };
        if (devices[i].path == NULL)
            from->decoder->bad = true;
    }
    container->devices = devices;
    container->devices_count = count;
}

static void decode_files(const struct decoded *from, struct runtime_container *container)
{
    size_t count = decode_array_count(from, DEVICES_FILES, RUNTIME_FILES_MAX);
    struct runtime_file *files = ARENA_NEW_ARRAY(from->decoder->arena, struct runtime_file, count);
    for (size_t i = 0; i < count; i++) {
        struct decoded map = decode_array_at(from, DEVICES_FILES, i);
        files[i] = (struct runtime_file){.source = decode_text(&map, FILE_SOURCE),
                                         .target = decode_text(&map, FILE_TARGET),
                                         .writable = decode_bool(&map, FILE_WRITABLE)};
        if (files[i].source == NULL || files[i].target == NULL)
            from->decoder->bad = true;
    }
    container->files = files;
    container->files_count = count;
}

void devices_decode(const struct decoded *from, uint32_t key, struct runtime_container *container)
{
    struct decoded map = decode_map(from, key);
    decode_nodes(&map, container);
    decode_files(&map, container);
    container->allocated_devices =
        decode_texts(&map, DEVICES_HELD, RUNTIME_DEVICES_MAX, &container->allocated_devices_count);
}
