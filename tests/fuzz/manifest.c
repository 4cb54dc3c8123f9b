/* Fuzzes manifests and stored objects. Checks that the canonical bytes of an accepted manifest
 * decode and are a fixed point, also through YAML, and that a rejection has a reason. */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/admission/pod_security.h"
#include "model/decode/pod.h"
#include "model/decode/workload.h"
#include "model/encoding/yaml_writer.h"
#include "model/load.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void expect_same(const void *text, size_t size_bytes, const struct model_object *object)
{
    struct model_objects objects;
    struct model_issues issues;
    int loaded = model_load(text, size_bytes, NULL, NULL, &objects, &issues);
    ASSERT(loaded == 0 && objects.count == 1);
    ASSERT(string_equal(objects.items[0].canonical, object->canonical));
    model_objects_fini(&objects);
    model_issues_fini(&issues);
}

/* Returns true if the bytes decode both as a workload and as a pod. */
static bool decode(struct bytes bytes)
{
    struct model_workload workload;
    struct model_pod pod;
    struct error error = ERROR_INIT;
    bool workload_decoded = model_workload_decode(bytes, &workload, &error) == 0;
    bool pod_decoded = model_pod_decode(bytes, &pod, &error) == 0;
    if (workload_decoded)
        model_workload_fini(&workload);
    if (pod_decoded)
        model_pod_fini(&pod);
    return workload_decoded && pod_decoded;
}

static void check_object(const struct model_object *object)
{
    struct bytes bytes = {(const uint8_t *)object->canonical, object->size_bytes};
    expect_same(object->canonical, object->size_bytes, object);
    ASSERT(decode(bytes) || !model_kind_is_workload(model_kind_info(object->key.kind)));
    struct model_issues issues = {.items = NULL};
    const struct model_pod_security strictest = {.level = MODEL_POD_SECURITY_RESTRICTED,
                                                 .minor = UINT32_MAX};
    (void)model_pod_security_check(bytes, &strictest, true, &issues);
    model_issues_fini(&issues);
    json_t *json = json_loadb(object->canonical, object->size_bytes, 0, NULL);
    struct buf yaml = BUF_INIT;
    struct error error = ERROR_INIT;
    int written = model_yaml_write(json, &yaml, &error);
    ASSERT(written == 0);
    expect_same(yaml.data, yaml.size_bytes, object);
    buf_fini(&yaml);
    json_decref(json);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct model_objects objects;
    struct model_issues issues;
    int loaded = model_load(data, size, NULL, NULL, &objects, &issues);
    ASSERT((loaded == 0) == (issues.errors_count == 0));
    ASSERT(loaded == 0 || (issues.count > 0 && objects.count == 0));
    for (size_t i = 0; i < objects.count; i++)
        check_object(&objects.items[i]);
    for (size_t i = 0; i < issues.count; i++) {
        struct buf line = BUF_INIT;
        model_issue_format(&issues.items[i], "f", &line);
        buf_fini(&line);
    }
    model_objects_fini(&objects);
    model_issues_fini(&issues);
    (void)decode((struct bytes){data, size});
    return 0;
}
