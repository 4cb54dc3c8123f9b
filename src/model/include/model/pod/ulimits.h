/* The resource limits of a pod's first container (setrlimit(2)), which Kubernetes cannot express.
 * They grant no privilege of their own: a high limit requires the capability that Kubernetes users
 * add for the same purpose (docs/adr/0225). */
#ifndef SHOAL_MODEL_POD_ULIMITS_H
#define SHOAL_MODEL_POD_ULIMITS_H

#include <stddef.h>
#include <stdint.h>

/* A list such as "nofile=1024:4096,memlock=-1:-1". -1 means no limit. */
#define MODEL_ANNOTATION_ULIMITS "shoal.dev/ulimits"
#define MODEL_ULIMITS_MAX        16

struct model_ulimits {
    struct model_ulimit {
        const char *name;
        uint32_t resource;      /* Linux's number, such as that of RLIMIT_NOFILE. */
        uint64_t soft, hard;    /* UINT64_MAX means no limit. */
        const char *capability; /* The one that the container needs, or NULL. */
    } items[MODEL_ULIMITS_MAX];
    size_t count;
};

/* Returns false for an unknown name, a soft limit above the hard one, or another syntax. */
bool model_ulimits_parse(const char *text, struct model_ulimits *ret_limits);

#endif
