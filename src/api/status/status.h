/* The status subresource (ADR 0076). Shoal computes most of a status whenever it is read. The
 * fields that clients own are stored (model/object/status_register.h) and added to the result. */
#ifndef SHOAL_API_STATUS_STATUS_H
#define SHOAL_API_STATUS_STATUS_H

#include "src/api/request/request.h"

/* ---- client_owned_fields.c */
struct status_rules {
    /* The fields that clients own, NULL-terminated. Clients also own the conditions whose type
     * Shoal does not compute. NULL if the kind has no status subresource, unless `all` is set. */
    const char *const *fields;
    bool all;          /* Clients own the whole status. */
    bool keeps_labels; /* A write to the status never changes labels. */
    /* The computed fields include addresses that other programs trust, so watches never show the
     * written values. */
    bool has_addresses;
    /* Optional. Validates and completes the written `status` of `object`. Sends an error response
     * and returns false on failure. */
    bool (*check)(struct api_request *request, const struct resource_path *path,
                  const json_t *object, json_t *status);
    /* Optional, for a field that clients and Shoal share. `keep` adds the clients' part of
     * `written` to `kept`, the next stored status. `show` adds it to the presented `object`. */
    void (*keep)(const json_t *shown, const json_t *stored, const json_t *written, json_t *kept);
    void (*show)(const json_t *stored, json_t *object);
    /* Optional. Returns true if the written status is a request to delete `object`. */
    bool (*deletes)(const json_t *object, const json_t *status);
    /* Optional. The rules for an object that another controller manages. */
    bool (*is_external)(const json_t *object);
    const struct status_rules *external;
};
const struct status_rules *status_rules(const struct model_kind_info *kind, const json_t *object);
bool status_is_writable(const struct model_kind_info *kind);
/* Also true for a custom resource, whose status may have been written in another version. */
bool status_may_be_stored(const struct model_kind_info *kind);

/* ---- node_capacity.c: hooks for `struct status_rules` */
bool capacity_check(struct api_request *request, const struct resource_path *path,
                    const json_t *object, json_t *status);
void capacity_keep(const json_t *shown, const json_t *stored, const json_t *written, json_t *kept);
void capacity_show(const json_t *stored, json_t *object);

/* ---- external_jobs.c: the `check` hook of a Job whose managedBy names another controller */
bool external_job_check(struct api_request *request, const struct resource_path *path,
                        const json_t *job, json_t *status);

/* ---- overlay.c */
/* Formats the key of the stored status of a presented object. Returns `text`. */
const char *status_key(const json_t *object, char text[static MODEL_KEY_TEXT_BYTES_MAX]);
bool status_is_stored(struct api *api, const char *namespace_name, const char *uid);
/* Adds the stored status and its managers to a presented object, and raises its resourceVersion.
 * Calling it again changes nothing. */
void status_overlay(struct api *api, const struct model_kind_info *kind, json_t *object);
/* Adds the field managers of `body`, a stored status, to those of the object. */
void status_add_managers(json_t *object, const json_t *body);
/* Returns a copy of `object` with the status as a client wrote it, if that write is the latest
 * change and Shoal has replaced a part of it. Otherwise returns NULL. */
json_t *status_as_written(struct api *api, const struct model_kind_info *kind, json_t *object);
/* Returns the part of `written` that clients own, as a new reference. `shown` is the status as
 * clients read it now, and `stored` is the part of it that is stored. */
json_t *status_owned_part(const struct status_rules *rules, json_t *shown, json_t *stored,
                          json_t *written);
void status_respond_conflict(struct api_request *request, const struct resource_path *path);
uint64_t status_revision_of(const json_t *object); /* 0 if it has no resourceVersion. */

/* ---- write.c */
#define REVISION_MS_SHIFT 16
/* Returns the body of the object's stored status, or NULL. `*ret_changed_ms` is the least time part
 * of a resourceVersion that includes this status. It rises even for two writes in one
 * millisecond. */
json_t *status_read_stored(struct api *api, const json_t *object, uint64_t *ret_changed_ms);

#endif
