/* The problems of CSI drivers: one that runs nowhere, and attachments that make no progress. */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_search.h"
#include "model/object/storage_class.h"
#include "model/object/volume_attachment.h"
#include "model/units/timestamp.h"
#include "src/api/lookup/lookup.h"
#include "src/api/problems/scan.h"
#include "src/api/resource/resource.h"

/* As long as the kubelet waits for a volume before it reports a failure. */
#define ATTACH_PATIENCE_MS 120000

static const struct problem_type driver_missing = {"CSIDriverMissing", PROBLEM_SEVERITY_WARNING,
                                                   HOLD_LONG_S, HINT_CSI_DRIVER};
static const struct problem_type attachment_stuck = {"AttachmentStuck", PROBLEM_SEVERITY_WARNING,
                                                     HOLD_LONG_S, HINT_CSI_ATTACHMENT};

void diagnose_driver(struct problem_scan *scan, const json_t *pvc, struct finding base)
{
    const char *driver = json_string_value(
        model_claim_awaits_data(pvc) && field_at(pvc, "status.shoal.driver") == NULL
            ? json_object_get(field_at(pvc, "metadata.annotations"), MODEL_ANNOTATION_PROVISIONER)
            : field_at(pvc, "status.shoal.driver"));
    char entry[MODEL_DRIVER_CHARS_MAX + 16];
    uint64_t node = 0;
    buf_auto_t message = BUF_INIT;
    if (driver == NULL || !model_provisioner_is_external(driver))
        return;
    TEXT_FORMAT(entry, "\"name\":\"%s\"", driver);
    /* A CSINode outlives its node, and may come from a backup. */
    CORE_OBJECTS_FOREACH (csinode, scan->api->host.core,
                          MODEL_KEY_PREFIX(&model_kind_csinode, NULL))
        if (model_json_contains(csinode->body, entry, 0) &&
            nodes_count_named(scan->api, model_key_name(csinode->key), false, &node) > 0)
            return;
    buf_printf(&message, "its CSI driver %.63s is not registered on any node", driver);
    base.type = &driver_missing;
    base.message = buf_text(&message);
    base.quotes_tenant = true;
    scan_add(scan, &base);
}

void diagnose_attachment(struct problem_scan *scan, const struct store_object *object,
                         struct finding base)
{
    json_auto_t *json = present_object(scan->api, object, base.kind);
    const bool detaches = field_at(json, "metadata.deletionTimestamp") != NULL;
    const char *since =
        field_text(json, detaches ? "metadata.deletionTimestamp" : "metadata.creationTimestamp");
    const char *error =
        field_text(json, detaches ? "status.detachError.message" : "status.attachError.message");
    wall_ms_t since_wall_ms = 0;
    buf_auto_t label = BUF_INIT, message = BUF_INIT;
    if ((!detaches && field_true(json, "status.attached")) ||
        (error[0] == '\0' && timestamp_parse(since, &since_wall_ms) &&
         scan_now_wall_ms(scan) < since_wall_ms + ATTACH_PATIENCE_MS))
        return;
    buf_printf(&label, "pv/%s on %s", field_text(json, "spec.source.persistentVolumeName"),
               field_text(json, "spec.nodeName"));
    buf_printf(&message, "CSI driver %s has not %s it: %s", field_text(json, "spec.attacher"),
               detaches ? "detached" : "attached",
               error[0] != '\0' ? error : "its attacher does not respond");
    base.type = &attachment_stuck;
    base.label = buf_text(&label);
    base.message = buf_text(&message);
    scan_add(scan, &base);
}
