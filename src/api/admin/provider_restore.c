/* Restores the identity provider, and the records of its revoked users, from an off-site backup. */
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_writer.h"
#include "src/api/admin/restore_entries.h"
#include "src/api/auth/oidc.h"
#include "src/api/auth/oidc_claims.h"
#include "src/api/auth/oidc_users.h"

static int check_provider_entry(const char *key, json_t *value, struct error *error)
{
    if (string_equal(key, OIDC_KEY))
        return oidc_settings_check(value, error);
    if (!string_has_prefix(key, OIDC_USER_PREFIX) || strlen(key) != strlen(OIDC_USER_PREFIX) + 16 ||
        strspn(key + strlen(OIDC_USER_PREFIX), "0123456789abcdef") != 16)
        return error_set(error, ERROR_INVALID, "the name must be oidc or that of a user's record");
    return 0;
}

static void on_provider_recorded(struct api_request *request);

/* `is_recorded` is true once this request has made the entry known. A revocation needs no record,
 * because nothing removes it, and one that this cluster has made takes precedence. */
static void restore_provider(struct api_request *request, bool is_recorded)
{
    const struct core *core = request->api->host.core;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t body = BUF_INIT;
    struct error error = ERROR_INIT;
    json_auto_t *entry = entry_read(request);
    if (entry == NULL)
        return;
    TEXT_FORMAT(key, PROVIDER_PREFIX "%s", request->name);
    model_json_write(field_at(entry, "value"), &body);
    const bool is_settings = string_equal(key, OIDC_KEY);
    const struct store_object *current = core_get(core, key);
    const bool exists = current != NULL;
    if (check_provider_entry(key, field_at(entry, "value"), &error) < 0)
        respond_with_error(request, &error);
    else if (exists && (!is_settings || bytes_equal(current->body, bytes_of_buf(&body))))
        entry_respond(request, "unchanged");
    else if (is_settings && !is_recorded && entry_is_known(request, MODEL_ENTRY_PROVIDER, entry))
        entry_respond(request, "omitted: this cluster has removed or changed it since");
    else if (exists && !field_true(entry, "overwrite"))
        entry_respond(request, "skipped: it exists and differs; --overwrite replaces it");
    else if (is_settings && !is_recorded && !field_true(entry, "dryRun"))
        entry_record(request, MODEL_ENTRY_PROVIDER, entry, on_provider_recorded);
    else
        entry_write(request, &(struct core_request){
                                 .verb = CORE_APPLY, .key = key, .body = bytes_of_buf(&body)});
}

static void on_provider_recorded(struct api_request *request)
{
    restore_provider(request, true);
}

void entry_restore_provider(struct api_request *request)
{
    restore_provider(request, false);
}
