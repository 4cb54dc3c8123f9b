/* What lasts for years and then stops working: the cluster's CA, and the tokens in Secrets. Neither
 * can be renewed unattended, because programs outside the cluster have copies. */
#include "api/host/node.h"
#include "api/token.h"
#include "api/token_keys.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "src/api/auth/token_issuer.h"
#include "src/api/lookup/lookup.h"
#include "src/api/problems/scan.h"

#define DAY_MS UINT64_C(86400000)
/* A month, to find everyone who has a copy after so many years. */
#define NOTICE_MS (31 * DAY_MS)

/* Adds the finding if the end is near. It stays, as an error, once the end has passed. */
static void announce(struct problem_scan *scan, struct finding finding, const char *reason,
                     const char *subject, wall_ms_t ends_wall_ms)
{
    char message[96], time[TIMESTAMP_TEXT_BYTES_MAX];
    const bool has_ended = scan_now_wall_ms(scan) >= ends_wall_ms;
    const struct problem_type type = {reason,
                                      has_ended ? PROBLEM_SEVERITY_ERROR : PROBLEM_SEVERITY_WARNING,
                                      HOLD_LONG_S, finding.hint};
    if (ends_wall_ms == 0 || scan_now_wall_ms(scan) + NOTICE_MS < ends_wall_ms)
        return;
    TEXT_FORMAT(message, "%.32s %s at %.32s", subject, has_ended ? "expired" : "expires",
                timestamp_format(ends_wall_ms, time));
    finding.type = &type;
    finding.message = message;
    scan_add(scan, &finding);
}

void diagnose_authority(struct problem_scan *scan)
{
    const struct api_host *host = &scan->api->host;
    announce(scan,
             (struct finding){
                 .name = "keys", .label = "certificate authority", .hint = HINT_AUTHORITY_EXPIRING},
             "AuthorityExpiring", "its certificate", host->node->authority_end(host->context));
}

/* Returns when the Secret's token expires, or 0 if it has none that the cluster has signed. */
static wall_ms_t token_end(struct api *api, const struct store_object *secret)
{
    struct token_keys *keys = issuer_keys(api);
    buf_auto_t token = BUF_INIT;
    if (keys == NULL || !secret_is_token(secret->body) || !secret_read_token(api, secret, &token))
        return 0;
    json_auto_t *claims = token_open(keys, buf_text(&token), &(bool){false});
    return (wall_ms_t)field_number(claims, "exp", 0) * 1000;
}

/* A token is never much older than its Secret (`secret_holds_token`). A scan therefore has no need
 * to read or decrypt a Secret during its first ten years. */
void diagnose_secret(struct problem_scan *scan, const struct store_object *object,
                     struct finding base)
{
    char label[MODEL_NAME_CHARS_MAX + 16];
    const wall_ms_t end_wall_ms_min =
        object->created_wall_ms + TOKEN_SECRET_TTL_S * UINT64_C(1000) - DAY_MS;
    if (scan_now_wall_ms(scan) + NOTICE_MS < end_wall_ms_min)
        return;
    TEXT_FORMAT(label, "secret/%s", base.name);
    base.label = label;
    base.hint = HINT_TOKEN_SECRET_EXPIRING;
    announce(scan, base, "TokenSecretExpiring", "its token", token_end(scan->api, object));
}
