/* The objects in kube-system from which an extension server learns how to recognize the front
 * proxy. They are read-only, because whoever sets the CA can name any user to these servers. */
#include "api/host/https.h"
#include "base/bytes.h"
#include "src/api/aggregation/aggregation.h"
#include "src/api/kinds/implicit.h"

#define NAME "extension-apiserver-authentication"

/* Extension servers need a client CA. The cluster's CA issues no client certificates. */
static void fill_config(struct api *api, json_t *object)
{
    buf_auto_t pem = BUF_INIT;
    (void)api->host.https->front_proxy_authority(api->host.context, &pem);
    implicit_root_ca.fill(api, object);
    json_object_set_new(object, "data",
                        json_pack("{s:O, s:o, s:s, s:s, s:s, s:s}", "client-ca-file",
                                  json_object_get(json_object_get(object, "data"), "ca.crt"),
                                  "requestheader-client-ca-file", present_text(bytes_of_buf(&pem)),
                                  "requestheader-allowed-names", "[\"" API_FRONT_PROXY_NAME "\"]",
                                  "requestheader-username-headers", "[\"X-Remote-User\"]",
                                  "requestheader-group-headers", "[\"X-Remote-Group\"]",
                                  "requestheader-extra-headers-prefix", "[\"X-Remote-Extra-\"]"));
}

static void fill_role(struct api *api, json_t *object)
{
    json_object_set_new(object, "rules",
                        json_pack("[{s:[s], s:[s], s:[s], s:[s, s, s]}]", "apiGroups", "",
                                  "resources", "configmaps", "resourceNames", NAME, "verbs", "get",
                                  "list", "watch"));
}

const struct implicit implicit_extension_authentication = {
    .namespace_name = "kube-system", .name = NAME, .fill = fill_config, .read_only = true};
const struct implicit implicit_extension_reader = {
    .namespace_name = "kube-system", .name = NAME "-reader", .fill = fill_role, .read_only = true};
