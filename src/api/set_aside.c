/* /shoal/v1/set-aside: the objects that this node set aside (shoal/set_aside.h). */
#include "shoal/set_aside.h"

#include "access.h"
#include "base/memory.h"
#include "kinds.h"
#include "route.h"
#include "set_aside.h"

static struct brain *brain_of(struct api *api)
{
    return api->host.brain(api->host.context);
}

/* Controller-managed objects are recreated when their owner is restored. */
static bool is_restorable(const struct spec_key *key)
{
    return spec_kind_info(key->kind)->writable;
}

static bool add_item(void *context, const struct brain_object *object)
{
    struct spec_key key;
    (void)json_array_append_new(context,
                                json_pack("{s:s, s:b, s:o}", "key", object->key, "restorable",
                                          spec_key_parse(object->key, &key) && is_restorable(&key),
                                          "created", present_time(object->created_wall_ms)));
    return true;
}

void set_aside_list(struct api_connection *connection)
{
    json_t *items = json_array();
    brain_each_set_aside(brain_of(connection->api), add_item, items);
    respond_json(connection, 200, json_pack("{s:s, s:o}", "kind", "SetAsideList", "items", items));
}

struct pending {
    struct api_connection *connection; /* NULL if the client has disconnected. */
};

static void abandon(void *state)
{
    ((struct pending *)state)->connection = NULL;
}

static void on_done(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct api_connection *connection = ((struct pending *)user)->connection;
    (void)object;
    mem_free(user);
    if (connection == NULL)
        return;
    connection->ongoing = (struct ongoing){.state = NULL};
    if (code == ERROR_NONE)
        respond_json(connection, 200,
                     json_pack("{s:s, s:s}", "kind", "Status", "status", "Success"));
    else
        respond_error(connection, code, message);
}

static void submit(struct api_connection *connection, enum brain_verb verb, const char *key)
{
    struct api *api = connection->api;
    struct pending *pending = MEM_NEW(struct pending);
    pending->connection = connection;
    connection->ongoing = (struct ongoing){.state = pending, .abandon = abandon, .times_out = true};
    api->host.submit(api->host.context, &(struct brain_request){.verb = verb, .key = key}, on_done,
                     pending);
}

void set_aside_restore(struct api_connection *connection)
{
    const char *text = request_query(&connection->request, "key");
    struct spec_key key;
    if (text == NULL || !spec_key_parse(text, &key)) {
        respond_error(connection, ERROR_INVALID, "specify a key from `shoal set-aside list`");
    } else if (!is_restorable(&key)) {
        respond_error(connection, ERROR_INVALID,
                      "objects of this kind are managed by controllers; restore the owner and "
                      "discard this object");
    } else if (key.namespace_name[0] != '\0' &&
               !namespace_exists(connection->api, key.namespace_name)) {
        respond_failure(connection, 404, "NotFound", NULL,
                        "namespace %s does not exist; restore or create it first",
                        key.namespace_name);
    } else {
        access_log(connection, "POST", text);
        submit(connection, BRAIN_SET_ASIDE_RESTORE, text);
    }
}

void set_aside_discard(struct api_connection *connection)
{
    const char *key = request_query(&connection->request, "key");
    if (key != NULL && key[0] == '\0')
        respond_error(connection, ERROR_INVALID, "specify a key from `shoal set-aside list`");
    else
        submit(connection, BRAIN_SET_ASIDE_DISCARD, key != NULL ? key : "");
}
