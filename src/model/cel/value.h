/* Values, and the meter that bounds the work and the memory spent on them. Values are immutable.
 * They point into the meter's arena, into a program, or into the JSON of a variable. */
#ifndef SHOAL_MODEL_CEL_VALUE_H
#define SHOAL_MODEL_CEL_VALUE_H

#include "base/arena.h"
#include "base/array.h"
#include "base/bytes.h"
#include "model/cel.h"

/* The deepest nesting of expressions, types and values. cel-go's parser has the same limit. */
#define CEL_DEPTH_MAX 250

enum cel_kind {
    CEL_NULL,
    CEL_BOOL,
    CEL_INT,
    CEL_UINT,
    CEL_DOUBLE,
    CEL_STRING,
    CEL_BYTES,
    CEL_DURATION,
    CEL_TIMESTAMP,
    CEL_LIST,
    CEL_MAP,
    CEL_OBJECT, /* A map whose schema names its fields. */
    CEL_OPTIONAL,
    CEL_TYPE,
    CEL_URL,
    CEL_QUANTITY,
    CEL_IP,
    CEL_CIDR,
    CEL_SEMVER,
    CEL_FORMAT,
    CEL_AUTHORIZER,
    CEL_PATH_CHECK,
    CEL_GROUP_CHECK,
    CEL_RESOURCE_CHECK,
    CEL_DECISION,
    CEL_ERROR,
    CEL_DYN,       /* Only types have this kind and the next. */
    CEL_PARAMETER, /* A type that the checker has yet to infer. */
};

/* Either a view of JSON, or an array in which a map alternates keys and values. */
struct cel_collection {
    const json_t *json, *schema;
    const struct cel_value *items;
    size_t count;
};

struct cel_value {
    enum cel_kind kind;
    union {
        bool boolean;    /* Also whether a decision allows. */
        int64_t integer; /* Also a duration in nanoseconds, and the index of a format. */
        uint64_t natural;
        double real;
        struct bytes text; /* Of a string, bytes, URL or error. A string is valid UTF-8. */
        enum cel_kind type;
        struct cel_collection collection;
        const struct cel_value *optional; /* NULL if there is none. */
        struct cel_time {
            int64_t seconds; /* Since 1970. */
            int32_t nanoseconds, offset_seconds;
        } time;
        struct cel_quantity {
            const __int128 *mantissa; /* A pointer, so that values need no wider alignment. */
            int32_t exponent;         /* Of ten. */
            bool is_small;            /* Kubernetes holds it in an int64. */
        } quantity;
        struct cel_network {
            uint8_t ip[16]; /* An IPv4 address takes the first four bytes. */
            uint8_t ip_bits, prefix_bits;
        } network;
        const struct cel_semver *semver;
        const struct cel_access *access; /* Of an authorizer or a check. */
    };
};

#define CEL_BOOL_OF(value)   ((struct cel_value){.kind = CEL_BOOL, .boolean = (value)})
#define CEL_INT_OF(value)    ((struct cel_value){.kind = CEL_INT, .integer = (int64_t)(value)})
#define CEL_UINT_OF(value)   ((struct cel_value){.kind = CEL_UINT, .natural = (uint64_t)(value)})
#define CEL_DOUBLE_OF(value) ((struct cel_value){.kind = CEL_DOUBLE, .real = (double)(value)})
#define CEL_STRING_OF(value) ((struct cel_value){.kind = CEL_STRING, .text = (value)})
#define CEL_NONE             ((struct cel_value){.kind = CEL_OPTIONAL})
/* The arguments of "%.*s". */
#define CEL_TEXT(bytes) (int)(bytes).size_bytes, (const char *)(bytes).data

/* ---- meter.c */

struct cel_meter {
    struct arena arena;
    struct cel_budget *budget;
    uint64_t cost;
    size_t comparisons_count; /* The calls of `cel_equal` that are in progress. */
    /* Why the work has stopped, or NULL. From then on results are meaningless, and every loop and
     * recursion ends at once. */
    const char *halt;
    struct cel_patterns *patterns; /* The cache of regex.c. */
};

void cel_meter_init(struct cel_meter *meter, struct cel_budget *budget);
void cel_meter_fini(struct cel_meter *meter);
/* Returns -1 and fills `error` if the meter has halted. */
int cel_meter_check(const struct cel_meter *meter, struct error *error);
/* These return false once the meter has halted. */
bool cel_spend(struct cel_meter *meter, uint64_t steps);
bool cel_descend(struct cel_meter *meter, size_t depth, size_t depth_max);
void cel_charge(struct cel_meter *meter, uint64_t cost);

/* Allocates zeroed memory, and halts the meter at the limit. The array may then be NULL, whereas
 * `cel_allocate` always succeeds: it is for sizes that are already bounded. */
void *cel_allocate(struct cel_meter *meter, size_t size_bytes) __attribute__((returns_nonnull));
struct cel_value *cel_allocate_values(struct cel_meter *meter, size_t count);
#define CEL_NEW(meter, type) ((type *)cel_allocate(meter, sizeof(type)))
#define CEL_BUF              ((struct buf){.limit_bytes = CEL_MEMORY_BYTES_MAX})
/* Moves the contents of `buf` into a string, bytes or error, whose text ends with a NUL. */
struct cel_value cel_take_text(struct cel_meter *meter, enum cel_kind kind, struct buf *buf);
struct cel_value cel_printf(struct cel_meter *meter, enum cel_kind kind, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
struct cel_value cel_error(const char *constant_message);
/* Copies `text` for a parser of C strings. NUL becomes U+0001, so that nothing hides behind it. */
char *cel_c_string(struct cel_meter *meter, struct bytes text);

/* ---- value.c */

#define CEL_NO_OVERLOAD "no such overload"

/* Returns the name of a value's type at run time, such as "google.protobuf.Duration". */
const char *cel_kind_name(enum cel_kind kind);
/* Returns the kind that a schema describes, or CEL_DYN. */
enum cel_kind cel_schema_kind(const json_t *schema);
struct cel_value cel_from_json(struct cel_meter *meter, const json_t *json, const json_t *schema);
struct cel_value cel_collection_of(enum cel_kind kind, const struct cel_value *items, size_t count);
struct cel_value cel_some(struct cel_meter *meter, struct cel_value value);
/* Returns the number of characters, bytes or entries, or 1 for any other value. */
size_t cel_size(const struct cel_value *value);

struct cel_value cel_list_get(struct cel_meter *meter, const struct cel_value *list, size_t index);
/* Looks up a key of a map or an object. */
bool cel_map_find(struct cel_meter *meter, const struct cel_value *map, const struct cel_value *key,
                  struct cel_value *ret_value);

/* Visits the entries of a list, map or object. Start with `{.of = &collection}`. */
struct cel_cursor {
    const struct cel_value *of;
    struct cel_value key, value; /* The key of a list's element is its index. */
    size_t visited_count;
    void *member;
};
bool cel_next(struct cel_meter *meter, struct cel_cursor *cursor);

/* Collects the elements of a list, or the keys and values of a map. Start with `{.meter = ...}`. */
struct cel_builder {
    struct cel_meter *meter;
    struct cel_value *items;
    size_t count, capacity;
};
void cel_append(struct cel_builder *builder, struct cel_value value);
struct cel_value cel_build(const struct cel_builder *builder, enum cel_kind kind);

/* ---- compare.c */

bool cel_equal(struct cel_meter *meter, const struct cel_value *a, const struct cel_value *b);
/* Returns -1, 0 or 1 as an int, or an error. */
struct cel_value cel_compare(const struct cel_value *a, const struct cel_value *b);
int cel_compare_bytes(struct bytes a, struct bytes b);
/* Returns the index of the first element that equals `value`, or -1. */
int64_t cel_list_find(struct cel_meter *meter, const struct cel_value *list,
                      const struct cel_value *value);

/* ---- Text */

static inline struct bytes cel_slice(struct bytes text, size_t start, size_t end)
{
    return (struct bytes){text.data + start, end - start};
}

static inline bool cel_is_continuation(uint8_t byte)
{
    return (byte & 0xc0) == 0x80;
}

static inline bool cel_is_letter(int c)
{
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
}

#endif
