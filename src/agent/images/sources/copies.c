#include "src/agent/images/sources/copies.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/images_internal.h"
#include "src/agent/state/submit.h"

const char *source_copy_image(const char *name, char ret_image[static IMAGE_REFERENCE_BYTES_MAX])
{
    snprintf(ret_image, IMAGE_REFERENCE_BYTES_MAX, SOURCE_IMAGE_PREFIX "%s:data", name);
    return ret_image;
}

void source_copy_name(const char *image, char ret_name[static MODEL_SOURCE_NAME_BYTES])
{
    const char *name = image + strlen(SOURCE_IMAGE_PREFIX);
    snprintf(ret_name, MODEL_SOURCE_NAME_BYTES, "%.*s", (int)strcspn(name, ":"), name);
}

static void on_copy_written(void *user, enum error_code code, const char *message,
                            struct bytes object)
{
    if (code != ERROR_NONE && code != ERROR_NOT_FOUND)
        agent_warn("cannot update the record of a source volume: %s", message);
}

void source_copy_publish(struct agent *agent, const struct model_source_copy *copy)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_source_copy used = *copy;
    used.used_wall_ms = agent_now().wall_ms;
    MEM_AUTO char *body = model_source_copy_encode(&used);
    const struct core_request request = {.verb = CORE_APPLY,
                                         .key = model_source_copy_key(copy->name, copy->node, key),
                                         .body = bytes_of_string(body)};
    host_submit(agent, &request, on_copy_written, NULL);
}

void source_copy_withdraw(struct agent *agent, const struct model_source_copy *copy)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct core_request request = {.verb = CORE_DELETE,
                                         .key = model_source_copy_key(copy->name, copy->node, key)};
    host_submit(agent, &request, on_copy_written, NULL);
}

void source_copy_note_use(struct agent *agent, const char *name)
{
    json_object_set_new(agent->images->used_sources, name, json_true());
}
