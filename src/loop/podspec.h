/*
 * From what the user wrote and what the image says to what the runtime runs. Everything but
 * podimages.c is pure, so that a test can hand whatever the check of manifests accepts to the
 * runtime's own check (tests/loop).
 */
#ifndef SHOAL_LOOP_PODSPEC_H
#define SHOAL_LOOP_PODSPEC_H

#include <jansson.h>
#include <stdint.h>

#include "base/arena.h"
#include "image/image.h"
#include "runtime/pod.h"
#include "spec/pod.h"
#include "spec/value.h"

/* The folder in the data directory for files of ConfigMaps (configs.h). */
#define PODSPEC_CONFIGS_NAME "configs"

#define PODSPEC_GRANT_ENV_MAX 32

/* Devices of the machine for one container (devices.h). */
struct podspec_grant {
    struct runtime_device devices[RUNTIME_DEVICES_MAX];
    size_t devices_count;
    struct runtime_file files[RUNTIME_FILES_MAX];
    size_t files_count;
    struct runtime_env env[PODSPEC_GRANT_ENV_MAX];
    size_t env_count;
    const char *held[RUNTIME_DEVICES_MAX];
    size_t held_count;
};

struct podspec {
    struct spec_pod spec;
    /* One a container, init containers first; owned. */
    struct image *images[RUNTIME_CONTAINERS_MAX];
    size_t images_count;
    struct podspec_grant *grants[RUNTIME_CONTAINERS_MAX]; /* in the arena; NULL: none */
    /* By the places of their volumes; owned; NULL: of another kind. */
    struct image *volume_images[RUNTIME_VOLUMES_MAX];
    json_t *configs; /* what it takes from objects (spec/config.h); owned; NULL: nothing */
    json_t *claims;  /* where the data of its claims is (claims_data), by their names; owned */
    json_t *servers; /* addresses of its NFS servers, by their names; owned */
    struct arena arena;
    char id[RUNTIME_POD_ID_CHARS + 1];
    char uid[37];
    struct spec_pod_facts facts; /* after podspec_settle */
    uint32_t users_base;         /* the same */
    struct runtime_pod pod;      /* after podspec_translate */
};

/* Where the pod runs and as what. */
struct podspec_place {
    const uint8_t *uid; /* 16 bytes */
    const char *key;    /* "namespace/name" */
    struct bytes tag;   /* must outlive the podspec */
    const char *node_name;
    const char *host_ip;
    char dns_ip[16];                /* where this node's pods ask for names */
    const char *data_dir, *run_dir; /* where configs.h has its files */
    uint32_t users_base;            /* of a pod with own_users (runtime_choose_users) */
    /* What the node gives to all pods together: as it says itself, and as the machine has it. */
    uint64_t cpu_milli, memory_bytes, ephemeral_bytes;
    uint64_t pods_memory_bytes;
};

/* NULL: the bytes are no pod and no template of one (ERROR_CORRUPT), or it has too many containers
 * or volumes (ERROR_LIMIT). */
struct podspec *podspec_new(struct bytes canonical, struct error *error);
void podspec_free(struct podspec *podspec); /* NULL is fine */
/* By its place, init containers first. */
const struct spec_container *podspec_container(const struct podspec *podspec, size_t index);
/* A copy that lives as long as the podspec. */
const char *podspec_keep(struct podspec *podspec, const char *text);
/* Kubernetes' form of a UID: 8-4-4-4-12. */
void podspec_format_uid(const uint8_t uid[static 16], char text[static 37]);
/* Fills `id`, `uid` and `facts`. */
void podspec_settle(struct podspec *podspec, const struct podspec_place *place);
/* Fills `pod`, and what podspec_settle does. The images of all containers are there already. */
int podspec_translate(struct podspec *podspec, const struct podspec_place *place,
                      struct error *error);

#endif
