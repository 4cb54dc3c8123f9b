/* Leases (coordination.k8s.io/v1), which are linearizable registers (proto/registers.md 5). */
#ifndef SHOAL_API_LEASES_LEASES_H
#define SHOAL_API_LEASES_LEASES_H

#include "src/api/backends/backend.h"
#include "src/api/leases/lease_writes.h"

/* ---- leases.c */
extern const struct backend leases_backend;
bool leases_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                 list_item add, void *context);
json_t *leases_find(struct api *api, const char *namespace_name, const char *name);
/* GET /shoal/v1/roster/reset returns "lockedOut", and "mustBeOff" with names that are separated by
 * spaces. There are none if no reset is needed. */
void roster_reset_plan(struct api_request *request);
/* POST /shoal/v1/roster/reset?nodesAreOff=NODE,... makes this node the only voter. */
void roster_reset_handle(struct api_request *request);

/* ---- end_leases.c */
/* POST /shoal/v1/leases/end?node=NAME|ID[&dryRun=true] releases the leases of a node that is off,
 * and returns them as "leases". Fails with 409 while the voters see renewals, and with 404 unless
 * such a node is dead or removed. */
void leases_end_handle(struct api_request *request);

/* ---- lease_value.c: converts between Lease objects and the values of their registers */
#define LEASE_KEY_BYTES    (WIRE_REGISTER_RECORD_KEY_BYTES_MAX + 1)
#define LEASE_HOLDER_BYTES (WIRE_LEASE_HOLDER_BYTES_MAX + 1)

/* Formats the register key for an object key. A long name is shortened. */
void lease_register_key(const char *key, char ret_text[static LEASE_KEY_BYTES]);
/* A Lease as the cache holds it. `object` points into the other members. */
struct lease_view {
    struct text_object object;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    char writes[LEASE_WRITES_BYTES]; /* Empty if the register holds no object. */
    char *text;                      /* Owned; NULL if there is no Lease. */
};
/* Reads the Lease in a register. Returns false if it has none, or if the Lease is garbage. */
bool lease_view_read(struct api *api, struct bytes register_key,
                     const struct wire_register_record *record, struct lease_view *ret_view);
void lease_view_fini(struct lease_view *view);
/* Returns the register's form of the Lease's holder, which is "" if it has none. */
const char *lease_holder(const json_t *lease, char text[static LEASE_HOLDER_BYTES]);
uint32_t lease_duration_ms(const json_t *lease);
/* Serializes a Lease for its register. Returns NULL if it is too large. */
char *lease_encode(json_t *lease, const char *writes);
void lease_normalize(json_t *lease);

#endif
