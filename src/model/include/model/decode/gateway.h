/* Decodes the objects of the Gateway API (docs/adr/0237). They are custom objects, and users choose
 * their schemas, so every type, length and value is checked here. The defaults of the specification
 * are applied. No string is NULL, unless noted. */
#ifndef SHOAL_MODEL_DECODE_GATEWAY_H
#define SHOAL_MODEL_DECODE_GATEWAY_H

#include <jansson.h>

#include "model/decode/ingress.h"
#include "model/kind.h"

#define MODEL_GATEWAY_GROUP "gateway.networking.k8s.io"
/* The controllerName that a GatewayClass uses for Shoal. */
#define MODEL_GATEWAY_CONTROLLER "shoal.dev/gateway"
/* The namespace that had the catch-all when a Gateway or route was written (docs/adr/0246). */
#define MODEL_ANNOTATION_CATCH_ALL_OWNER "shoal.dev/catch-all-owner"

/* In the order of their keys. */
enum model_gateway_kind {
    MODEL_GRPC_ROUTE,
    MODEL_GATEWAY,
    MODEL_GATEWAY_CLASS,
    MODEL_HTTP_ROUTE,
    MODEL_REFERENCE_GRANT,
    MODEL_GATEWAY_KINDS_COUNT,
};
extern const struct model_gateway_kind_info {
    struct model_kind_info info; /* Only its names and scope; the definition has the rest. */
    const char *key_prefix;
    const char *name_prefix; /* See `model_ingress_name`. */
    bool is_route;
} model_gateway_kinds[MODEL_GATEWAY_KINDS_COUNT];

/* Returns the kind of the object with this key, or MODEL_GATEWAY_KINDS_COUNT. Cheap. */
enum model_gateway_kind model_gateway_kind_of(const char *key);
/* Formats the key of an object. Returns false if the names are not valid. */
bool model_gateway_key(enum model_gateway_kind kind, const char *namespace_name, const char *name,
                       char ret_key[static MODEL_KEY_TEXT_BYTES_MAX]);

/* Metrics and ACMEOrders name the source of routes within its namespace: "web" is an Ingress, and
 * "gateway:web" or "httproute:web" an object of the Gateway API. These convert between that name
 * and the key, and return false for any other object. */
#define MODEL_INGRESS_NAME_BYTES (sizeof("httproute:") + MODEL_NAME_CHARS_MAX)
bool model_ingress_name(const char *key, char ret_name[static MODEL_INGRESS_NAME_BYTES]);
bool model_ingress_key(const char *namespace_name, const char *name,
                       char ret_key[static MODEL_KEY_TEXT_BYTES_MAX]);

/* Why a condition of the specification does not hold. */
struct model_gateway_problem {
    const char *reason; /* NULL if there is no problem. */
    const char *message;
    const char *subject; /* The name, host or field that the message is about, or NULL. */
};

struct model_gateway_ref {
    const char *group, *kind, *namespace_name, *name;
    const char *section; /* The sectionName of a parent, or "". */
    uint16_t port;       /* 0 if unset. */
};
/* Returns true if the reference is to this kind. The group of built-in kinds is "". */
bool model_gateway_ref_is(const struct model_gateway_ref *ref, const char *group, const char *kind);

struct model_gateway_listener {
    const char *name, *hostname;
    uint16_t port;
    bool is_https;
    struct model_gateway_problem problem;  /* Why the listener cannot be accepted. */
    bool takes[MODEL_GATEWAY_KINDS_COUNT]; /* The kinds of routes that it allows. */
    bool names_invalid_kind;
    /* Which namespaces it allows. An empty selector matches all. */
    bool is_for_own_namespace;
    const struct kube_label_selector *selector;
    size_t selector_size; /* The number of its keys and values. */
    struct model_gateway_ref certificate;
};

struct model_gateway_match {
    const char *path;
    bool exact;
    struct model_route_conditions conditions;
};

struct model_gateway_backend {
    struct model_gateway_ref ref;
    uint32_t weight;
    struct model_route_edits edits;
};

struct model_gateway_rule {
    const struct model_gateway_match *matches; /* Without those that are not supported. */
    size_t matches_count;
    const struct model_gateway_backend *backends;
    size_t backends_count;
    struct model_route_edits edits;
    const char *replacement; /* See `struct model_ingress_route`. */
    bool replaces_all;
    uint16_t redirect_status; /* 0 unless the rule redirects. */
    struct model_route_location location;
    struct model_gateway_ref mirror; /* Its name is NULL if there is none. */
    uint32_t mirror_share;           /* See `struct model_route_options`. */
    uint64_t limit_ms;
    /* The first value that is not supported, or NULL. The rule's requests then get an error. */
    const char *unsupported;
    bool has_extension; /* A filter refers to an object of another implementation. */
};

/* What a Gateway says about an address of its own (docs/adr/0242). IPv4 in host byte order. */
struct model_gateway_address {
    bool
        is_supported; /* `spec.addresses` is empty, or one IPv4 address, whose value is optional. */
    bool is_wanted;   /* It has that item or the annotation of a floating address. */
    uint32_t requested_ip; /* The item's value, or 0. */
    uint32_t assigned_ip;  /* The annotation's value, or 0. */
};
/* `gateway` may be NULL. */
struct model_gateway_address model_gateway_address(const json_t *gateway);

struct model_gateway_object {
    enum model_gateway_kind kind;
    const char *namespace_name;
    struct model_gateway_problem problem; /* Why the object as a whole cannot be accepted. */
    const char *catch_all_owner;          /* MODEL_ANNOTATION_CATCH_ALL_OWNER. */

    bool is_for_shoal; /* A GatewayClass names Shoal as its controller. */

    const char *class_name;
    const struct model_gateway_listener *listeners;
    size_t listeners_count;
    struct model_gateway_address address;

    const struct model_gateway_ref *parents;
    size_t parents_count;
    const char *const *hostnames;
    size_t hostnames_count;
    const struct model_gateway_rule *rules;
    size_t rules_count;

    /* A ReferenceGrant. `from` has no names, and `to` has the grant's namespace. */
    const struct model_gateway_ref *from, *to;
    size_t from_count, to_count;

    void *memory;
};

/* Never fails. For a malformed object, it sets `problem`, and no list but `parents` and `listeners`
 * has items. O(size of the object). */
void model_gateway_decode(enum model_gateway_kind kind, const char *namespace_name,
                          struct bytes canonical, struct model_gateway_object *ret_object);
void model_gateway_fini(struct model_gateway_object *object);

#endif
