/* Converts custom objects between the versions of their definition (docs/adr/0116).
 *
 * If the definition has a conversion webhook, `present_object` and the change log show an object in
 * the version in which it is stored. Whatever passes it on must convert it with one of these
 * functions. Each `kind` is the version that is wanted, and may be a built-in kind. */
#ifndef SHOAL_API_CUSTOM_CONVERSION_H
#define SHOAL_API_CUSTOM_CONVERSION_H

#include "model/patch/managed_fields.h"
#include "src/api/resource/resource.h"

/* If a presented object's status is in another version than the rest, this member of "shoal" has
 * that apiVersion. */
#define STATUS_VERSION "statusVersion"

/* ---- conversion.c */
/* Returns true if converting `object`, which may be NULL, calls a webhook. */
bool conversion_is_needed(const struct model_kind_info *kind, const json_t *object);
/* Converts without a webhook. Consumes one reference to `item`, which may be shared or NULL. */
json_t *custom_in_version(struct api *api, const struct model_kind_info *kind, json_t *item);
/* Receives the converted objects in their order, or NULL and a message. Both are borrowed. */
typedef void (*conversion_done)(void *user, json_t *objects, const char *failure);
/* Converts an array of objects, of which at least one needs the webhook. Does not modify them.
 * Unless the conversion is canceled, `done` runs once, from a later `api_tick`. `tenant` is from
 * `limits_tenant`. */
struct conversion *conversion_start(struct api *api, uint64_t tenant,
                                    const struct model_kind_info *kind, const json_t *objects,
                                    conversion_done done, void *user);
/* Returns true if the failure that `done` is receiving is a limit of this node (calls/call.h). */
bool conversion_is_throttled(const struct conversion *conversion);
void conversion_cancel(struct conversion *conversion); /* Accepts NULL. */

/* ---- conversion_requests.c */
/* Replaces `*object`, which may be NULL or shared. The request must have a write, and the
 * function returns as its stages do (write/stages.h). */
bool conversion_require(struct api_request *request, const struct model_kind_info *kind,
                        json_t **object);

/* Copies the parts of the metadata that a webhook may change: labels and annotations. */
void conversion_copy_metadata(const json_t *converted, json_t *metadata);

/* Serves the conversions that field management needs. After one has failed or has to wait, the
 * others do nothing, and the result of the computation is meaningless. */
struct converter {
    struct model_converter model; /* First, so that it leads back here. */
    struct api_request *request;
    const struct model_kind_info *kind;
    bool waits;
    const char *failure; /* Valid until the request ends. */
};
void converter_init(struct api_request *request, const struct model_kind_info *kind,
                    struct converter *ret_converter);
/* Returns like `conversion_require`. */
bool converter_succeeded(const struct converter *converter);

/* Converts `object` and passes it to `send`, or responds
 * with the failure. Takes ownership of `object`, and so does `send`. */
void conversion_respond(struct api_request *request, const struct model_kind_info *kind, int status,
                        json_t *object,
                        void (*send)(struct api_request *request, int status, json_t *object));
json_t *conversion_failure_status(const char *failure); /* Returns a new Status. */
void conversion_respond_failure(struct api_request *request, const char *failure);

/* ---- conversion_queue.c: converts the items of a list or watch in batches, and keeps their order.
 * It also evaluates the selectors on fields of the schema, which exist only in one version. */
struct conversion_sink {
    /* Takes ownership of a converted item. Must not free the queue. */
    void (*take)(void *state, unsigned tag, json_t *item, bool matches);
    /* Called after the items of a batch have been taken, or with the message of a failure, after
     * which the queue is useless. May free the queue. */
    void (*resume)(void *state, const char *failure);
    void *state;
};
/* Moves those selectors out of `view`. */
struct conversion_queue *conversion_queue_new(const struct api_request *request, struct view *view,
                                              struct conversion_sink sink);
void conversion_queue_free(struct conversion_queue *queue);
/* Returns false if the queue passes every item on at once, as a match. */
bool conversion_queue_is_active(const struct conversion_queue *queue);
bool conversion_queue_selects(const struct conversion_queue *queue);
/* Returns false if the item is known not to match, without calling the webhook. */
bool conversion_queue_admits(const struct conversion_queue *queue, const json_t *item);
/* Takes ownership of `item`. The queue must not be full. */
void conversion_queue_push(struct conversion_queue *queue, unsigned tag, json_t *item);
bool conversion_queue_is_full(const struct conversion_queue *queue);
bool conversion_queue_is_empty(const struct conversion_queue *queue);
/* Returns true if the queue is empty. Otherwise it converts its items, and `resume` will run. */
bool conversion_queue_flush(struct conversion_queue *queue);

#endif
