#include "src/cli/login/plugin.h"

#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"

json_t *login_plugin_write(const struct login_provider *provider)
{
    return json_pack("{s:{s:s, s:s, s:[s, s+, s+, s+, s+], s:s}}", "exec", "apiVersion",
                     LOGIN_API_VERSION, "command", "shoal", "args", "login",
                     "--issuer-url=", provider->issuer_url, "--client-id=", provider->client_id,
                     "--scopes=", provider->scopes, "--ca-data=", provider->ca_data,
                     "interactiveMode", "Never");
}

static const char *plugin_option(const json_t *user, const char *prefix)
{
    JSON_ARRAY_FOREACH (argument, field_at(user, "exec.args"))
        if (string_has_prefix(json_text(argument), prefix))
            return json_text(argument) + strlen(prefix);
    return "";
}

bool login_plugin_read(const json_t *user, struct login_provider *ret_provider)
{
    const struct login_provider provider = {
        plugin_option(user, "--issuer-url="), plugin_option(user, "--client-id="),
        plugin_option(user, "--scopes="), plugin_option(user, "--ca-data=")};
    if (!string_equal(json_text(json_array_get(field_at(user, "exec.args"), 0)), "login") ||
        provider.issuer_url[0] == '\0' || provider.client_id[0] == '\0')
        return false;
    *ret_provider = provider;
    return true;
}
