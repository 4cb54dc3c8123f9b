/* The tables that tell the decoder where each field goes. scripts/generate/types fills them. */
#ifndef SHOAL_MODEL_KUBE_LAYOUT_H
#define SHOAL_MODEL_KUBE_LAYOUT_H

#include <stddef.h>
#include <stdint.h>

enum kube_class {
    KUBE_CLASS_TEXT,
    KUBE_CLASS_BOOL,
    KUBE_CLASS_INT32,
    KUBE_CLASS_INT64,
    KUBE_CLASS_ENUM,
    KUBE_CLASS_TIME,
    KUBE_CLASS_INT_OR_STRING,
    KUBE_CLASS_RAW,
    KUBE_CLASS_MESSAGE,
};

enum kube_shape { KUBE_SHAPE_SINGLE, KUBE_SHAPE_LIST, KUBE_SHAPE_MAP };

struct kube_field {
    const char *name; /* NULL ends a table. */
    uint8_t name_bytes, class, shape;
    uint8_t is_lenient; /* The API stores invalid values, so they only read as missing. */
    uint16_t offset;
    uint16_t flag_offset; /* Of the member has_NAME; 0 if there is none. */
    union {
        const struct kube_layout *message;
        const char *const *names; /* Of an enum's values, NULL-terminated. */
        struct {
            int64_t min, max;
        };
    };
};

struct kube_layout {
    const void *unset; /* The value of a missing message. */
    size_t size_bytes;
    const struct kube_field *fields;
};

#endif
