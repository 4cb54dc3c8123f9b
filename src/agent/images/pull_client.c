/* Lets an API client such as `shoal image pull` wait for an image as a pod does. */
#include "api/host/images.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/shared_digest.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/image_scope.h"
#include "src/agent/images/images_internal.h"
#include "src/agent/images/namespace_images.h"
#include "src/agent/images/pull_secrets.h"
#include "src/agent/images/pulls.h"

#define CHECK_MS 200

struct waiting {
    struct agent *agent;
    struct image_reference reference;
    struct pull *pull;
    uv_timer_t timer;
    void (*on_progress)(void *user, const struct api_pull *state);
    void *user;
};

void pull_client_leave(void *context, void *handle)
{
    struct waiting *waiting = handle;
    pulls_release(waiting->pull);
    uv_close((uv_handle_t *)&waiting->timer, loop_free_data);
}

static void on_check(uv_timer_t *timer)
{
    struct waiting *waiting = timer->data;
    struct api_pull state;
    struct image_known known;
    pulls_get_state(waiting->pull, &state);
    if (state.ended && image_store_has(waiting->agent->image_store, &waiting->reference, &known))
        state.digest = image_shared_digest(&known);
    /* Calls `pull_client_leave` once the pull has finished. */
    waiting->on_progress(waiting->user, &state);
}

int pull_client_join(void *context, const char *namespace_name, const char *image,
                     void (*on_progress)(void *user, const struct api_pull *state), void *user,
                     void **ret_handle, struct error *error)
{
    struct agent *agent = context;
    struct image_reference reference;
    char stored[IMAGE_REFERENCE_BYTES_MAX];
    struct fetch_request request = {
        .image = namespace_images_resolve(agent, namespace_name, image, "", stored),
        .checks_layers = true};
    if (image_reference_parse(request.image, &reference, error) < 0 ||
        (namespace_name != NULL &&
         image_scope_check_name(reference.name, namespace_name, error) < 0))
        return -1;
    if (agent->images->pulls == NULL || agent->closing)
        return error_set(error, ERROR_UNAVAILABLE,
                         "images are unavailable while the agent is starting or stopping");
    (void)loaded_find(agent, &reference, &request.loaded);
    struct waiting *waiting = MEM_NEW(struct waiting);
    buf_auto_t secrets = BUF_INIT;
    pull_secrets_list_default(agent, namespace_name, &secrets);
    request.secrets = buf_text(&secrets);
    waiting->pull = pulls_hold(agent, string_or_empty(namespace_name), &request);
    waiting->agent = agent;
    waiting->reference = reference;
    waiting->on_progress = on_progress;
    waiting->user = user;
    loop_timer_init(agent, &waiting->timer, waiting);
    uv_timer_start(&waiting->timer, on_check, CHECK_MS, CHECK_MS);
    *ret_handle = waiting;
    return 0;
}
