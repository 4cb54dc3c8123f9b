/* /shoal/v1/set-aside: the objects that this node set aside (shoal/set_aside.h). */
#include "shoal/set_aside.h"

#include "base/text.h"
#include "src/api/admin/set_aside.h"
#include "src/api/auth/authorize.h"
#include "src/api/lookup/lookup.h"
#include "src/api/request/pending.h"

/* Returns true for kinds that users can write. Objects of other kinds are recreated by controllers
 * once their owner is restored. */
static bool is_restorable(const struct model_key *key)
{
    return model_kind_info(key->kind)->writable;
}

static bool add_item(void *context, const struct store_object *object)
{
    struct model_key key;
    json_array_append_new(context,
                          json_pack("{s:s, s:b, s:o}", "key", object->key, "restorable",
                                    model_key_parse(object->key, &key) && is_restorable(&key),
                                    "created", present_time(object->created_wall_ms)));
    return true;
}

void set_aside_list(struct api_request *request)
{
    json_t *items = json_array();
    core_each_set_aside(request->api->host.core, add_item, items);
    respond_json(request, 200, json_pack("{s:s, s:o}", "kind", "SetAsideList", "items", items));
}

static void submit(struct api_request *request, enum core_verb verb, const char *key)
{
    pending_submit(request, &(struct core_request){.verb = verb, .key = key}, respond_success);
}

void set_aside_restore(struct api_request *request)
{
    const char *text = request_query(request, "key");
    struct model_key key;
    if (text == NULL || !model_key_parse(text, &key)) {
        respond_error(request, ERROR_INVALID, "specify a key from `shoal admin set-aside list`");
    } else if (!is_restorable(&key)) {
        respond_error(request, ERROR_INVALID,
                      "objects of this kind are managed by controllers; restore the owner and "
                      "discard this object");
    } else if (key.namespace_name[0] != '\0' &&
               (!namespace_exists(request->api, key.namespace_name) ||
                namespace_is_terminating(request->api, key.namespace_name))) {
        respond_failure(request, 404, "NotFound", NULL,
                        "namespace %s does not exist or is terminating; restore or create it first",
                        key.namespace_name);
    } else {
        access_log(request, "POST", text);
        submit(request, CORE_SET_ASIDE_RESTORE, text);
    }
}

void set_aside_discard(struct api_request *request)
{
    const char *key = request_query(request, "key");
    if (key != NULL && key[0] == '\0')
        respond_error(request, ERROR_INVALID, "specify a key from `shoal admin set-aside list`");
    else
        submit(request, CORE_SET_ASIDE_DISCARD, string_or_empty(key));
}
