/* Credentials and tokens that are about to expire, keys that should have, and the identity
 * provider. */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/units/timestamp.h"
#include "shoal/authority_keys.h"
#include "shoal/data_key.h"
#include "src/api/admin/admin.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/oidc.h"
#include "src/api/problems/scan.h"

#define DAY_MS UINT64_C(86400000)
/* How long before and after its expiration a credential is reported. It covers a week's absence. */
#define NOTICE_MS (7 * DAY_MS)

static const struct problem_type credential_expiring = {
    "CredentialExpiring", PROBLEM_SEVERITY_WARNING, HOLD_LONG_S, HINT_CREDENTIAL_EXPIRING};
/* A credential that is short-lived or has expired may be meant to end. */
static const struct problem_type credential_ending = {"CredentialExpiring", PROBLEM_SEVERITY_NOTE,
                                                      0, HINT_CREDENTIAL_EXPIRING};
static const struct problem_type token_expiring = {"TokenExpiring", PROBLEM_SEVERITY_WARNING,
                                                   HOLD_LONG_S, HINT_TOKEN_EXPIRING};

/* Returns true during the last week and the last quarter of a lifetime of more than a day. */
static bool needs_renewal(const json_t *credential, wall_ms_t ends_wall_ms, wall_ms_t now_wall_ms)
{
    const uint64_t ttl_ms = (uint64_t)field_number(credential, "ttl", 0) * 1000;
    const uint64_t left_ms = ends_wall_ms - now_wall_ms;
    return now_wall_ms < ends_wall_ms && ttl_ms > DAY_MS && left_ms <= NOTICE_MS &&
           left_ms <= ttl_ms / 4;
}

static void add_expiry(struct problem_scan *scan, struct finding finding, const char *what,
                       wall_ms_t ends_wall_ms)
{
    char name[ACCESS_NAME_CHARS_MAX + 16], label[ACCESS_NAME_CHARS_MAX + 32];
    char message[64], time[TIMESTAMP_TEXT_BYTES_MAX];
    TEXT_FORMAT(name, "credential/%s", finding.other);
    TEXT_FORMAT(label, "%s %s", what, finding.other);
    TEXT_FORMAT(message, "%s at %.32s",
                scan_now_wall_ms(scan) < ends_wall_ms ? "expires" : "expired",
                timestamp_format(ends_wall_ms, time));
    finding.name = name;
    finding.label = label;
    finding.message = message;
    scan_add(scan, &finding);
}

/* Returns true if the request was made with one of the credential's tokens. */
static bool is_own(const struct problem_scan *scan, const char *name, const json_t *credential)
{
    const json_t *tokens = json_object_get(credential, "tokens");
    for (size_t i = 0; i < json_array_size(tokens) && string_equal(name, scan->user.name); i++)
        if ((wall_ms_t)field_number(json_array_get(tokens, i), "ends", 0) ==
            scan->user.ends_wall_ms)
            return true;
    return false;
}

void diagnose_credentials(struct problem_scan *scan)
{
    CORE_OBJECTS_FOREACH (object, scan->api->host.core, ACCESS_PREFIX, .after = scan->after) {
        if (!scan_may_continue(scan))
            break;
        TEXT_COPY(scan->after, object->key);
        json_auto_t *credential = model_stored_parse(object->body.data, object->body.size_bytes);
        const wall_ms_t now_wall_ms = scan_now_wall_ms(scan);
        const wall_ms_t ends_wall_ms = credentials_expiry(credential);
        struct finding finding = {.namespace_name = field_text(credential, "namespace"),
                                  .other = object->key + strlen(ACCESS_PREFIX)};
        /* Each kubeconfig has its own token, so the user's may expire before the credential does.
         */
        if (is_own(scan, finding.other, credential) &&
            needs_renewal(credential, scan->user.ends_wall_ms, now_wall_ms)) {
            finding.type = &token_expiring;
            finding.is_public = true;
            add_expiry(scan, finding, "your token for credential", scan->user.ends_wall_ms);
        } else if (ends_wall_ms <= now_wall_ms + NOTICE_MS &&
                   now_wall_ms <= ends_wall_ms + NOTICE_MS) {
            finding.type = needs_renewal(credential, ends_wall_ms, now_wall_ms)
                               ? &credential_expiring
                               : &credential_ending;
            finding.is_credential = true;
            add_expiry(scan, finding, "credential", ends_wall_ms);
        }
    }
}

struct cluster_keys {
    size_t count;
    wall_ms_t newest_wall_ms;
};

static bool count_cluster_key(void *context, const struct core_key *key)
{
    struct cluster_keys *keys = context;
    keys->count += key->used;
    if (key->seals)
        keys->newest_wall_ms = key->created_wall_ms;
    return true;
}

/* It takes a while to reach the users of all kubeconfig files, so the first day is normal. */
static void add_rotation(struct problem_scan *scan, wall_ms_t began_wall_ms, const char *message)
{
    static const struct problem_type recent = {"RotationUnfinished", PROBLEM_SEVERITY_NOTE, 0,
                                               HINT_ROTATION_UNFINISHED};
    static const struct problem_type overdue = {"RotationUnfinished", PROBLEM_SEVERITY_WARNING,
                                                HOLD_LONG_S, HINT_ROTATION_UNFINISHED};
    const bool is_recent = scan_now_wall_ms(scan) < began_wall_ms + DAY_MS;
    scan_add(scan, &(struct finding){.type = is_recent ? &recent : &overdue,
                                     .name = "keys",
                                     .label = "key rotation",
                                     .message = message});
}

void diagnose_rotation(struct problem_scan *scan)
{
    struct authority_keys authorities;
    struct cluster_keys keys = {.count = 0};
    core_authority_keys(scan->api->host.core, &authorities);
    core_each_key(scan->api->host.core, count_cluster_key, &keys);
    if (authorities.count > 1) {
        /* The key that followed the oldest one began the overlap. */
        const size_t index = authorities.issuer_index > 0 ? authorities.issuer_index - 1 : 1;
        add_rotation(scan, authorities.keys[index].created_wall_ms,
                     "the old CA and token signing key are still accepted");
    } else if (keys.count > 1) {
        add_rotation(scan, keys.newest_wall_ms, "an old cluster key is still accepted");
    } else if (core_data_key_step(scan->api->host.core).removable != 0) {
        add_rotation(scan, keys.newest_wall_ms, "an old key may still encrypt Secrets");
    }
    explicit_bzero(&authorities, sizeof(authorities));
}

/* The error can quote the settings, which only cluster administrators may see. */
void diagnose_provider(struct problem_scan *scan)
{
    static const struct problem_type unreachable = {"ProviderUnreachable", PROBLEM_SEVERITY_WARNING,
                                                    HOLD_LONG_S, HINT_PROVIDER_UNREACHABLE};
    buf_auto_t message = BUF_INIT;
    if (scan->namespace_name[0] != '\0' || !oidc_is_failing(scan->api))
        return;
    buf_printf(&message, "node %s cannot fetch its keys", scan->api->host.node_name);
    scan_add(scan, &(struct finding){.type = &unreachable,
                                     .name = "provider",
                                     .label = "identity provider",
                                     .message = buf_text(&message)});
}
