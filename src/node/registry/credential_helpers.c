#include "src/node/registry/credential_helpers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "os/program.h"

#define HELPER_MS_MAX           10000
#define HELPER_NAME_BYTES_MAX   64
#define HELPER_OUTPUT_BYTES_MAX ((size_t)64 << 10)
#define HELPER_HUB_SERVER       "https://index.docker.io/v1/"

int helper_add_login(const struct config *config, const char *authority, bool is_listed,
                     struct credentials_list *list, struct error *error)
{
    char command[HELPER_NAME_BYTES_MAX + 64];
    buf_auto_t output = {.limit_bytes = HELPER_OUTPUT_BYTES_MAX};
    const char *name = config_helper(config, authority, is_listed);
    if (name == NULL || name[0] == '\0')
        return 0;
    if (strlen(name) > HELPER_NAME_BYTES_MAX || strpbrk(name, " /=") != NULL)
        return error_set(error, ERROR_INVALID, "the name of the credential helper is invalid");
    /* Helpers keep their settings in HOME, which systemd does not set. */
    TEXT_FORMAT(command, "%sdocker-credential-%s get",
                getenv("HOME") == NULL ? "env HOME=/root " : "", name);
    const int status =
        program_query(command, registry_is_hub(authority) ? HELPER_HUB_SERVER : authority,
                      HELPER_MS_MAX, &output, error);
    if (status < 0)
        return -1;
    if (string_has_prefix(buf_text(&output), "credentials not found"))
        return 0;
    json_auto_t *login = json_loads(buf_text(&output), 0, NULL);
    const char *user = "", *secret = NULL;
    /* The message leaves out the output, because tenants see it. */
    if (status != 0 || json_unpack(login, "{s?s, s:s}", "Username", &user, "Secret", &secret) < 0)
        return error_set(error, ERROR_DENIED,
                         "docker-credential-%s returned no login for %s (exit status %d)", name,
                         authority, status);
    json_auto_t *hosts =
        string_equal(user, "<token>")
            ? json_pack("{s:{s:s}}", "helper", "identitytoken", secret)
            : json_pack("{s:{s:s, s:s}}", "helper", "username", user, "password", secret);
    credentials_add(list, hosts, "helper", "");
    return 0;
}
