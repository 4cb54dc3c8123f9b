/* PipelineRuns with two sequential steps. Their Jobs are named and checked like those in jobs.c.
 * Every PipelineRun must finish once the faults end. */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/owner.h"
#include "tests/sim/src/sim_internal.h"

#define KEY_PREFIX "pipelineruns.shoal.dev/default/j"

#define STEP(name, after)                                                                          \
    "{\"name\":\"" name "\"," after "\"retries\":99,\"template\":{\"spec\":{\"containers\":[{"     \
    "\"name\":\"c\",\"image\":\"i:0\",\"resources\":{\"requests\":{\"cpu\":\"100m\",\"memory\":"   \
    "\"128Mi\"}}}]}}}"

void runs_write(struct sim *sim, struct sim_node *node, uint32_t number)
{
    char key[64], text[1024];
    TEXT_FORMAT(key, KEY_PREFIX "%u", number);
    TEXT_FORMAT(text,
                "{\"apiVersion\":\"shoal.dev/v1\",\"kind\":\"PipelineRun\",\"metadata\":{"
                "\"name\":\"j%u\"},\"spec\":{\"steps\":[" STEP("b", "\"after\":[\"a\"],") "," STEP(
                    "a", "") "]}}",
                number);
    sim_trace(sim, "user creates %s at m%u", key, node->index);
    request_write(sim, node, CORE_CREATE, key, text);
}

bool runs_settled(const struct sim_node *node, uint32_t number, char *reason)
{
    struct model_key key;
    const struct store_object *object = NULL;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(text, KEY_PREFIX "%u", number);
    if (node->core == NULL || (object = core_get(node->core, text)) == NULL ||
        !model_key_parse(text, &key))
        return true;
    model_progress_key(&key, MODEL_KIND_PIPELINERUNPROGRESS, object->uid);
    json_t *json = NULL;
    if ((object = core_get(node->core, model_key_format(&key, text))) != NULL)
        json = json_loadb((const char *)object->body.data, object->body.size_bytes, 0, NULL);
    bool succeeded = string_equal(field_text(json, "status.phase"), "Succeeded");
    json_decref(json);
    if (!succeeded)
        snprintf(reason, SIM_REASON_BYTES, KEY_PREFIX "%u has not succeeded according to m%u",
                 number, node->index);
    return succeeded;
}
