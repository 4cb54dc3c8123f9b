#include "resolver/channel.h"

#include <string.h>

#include "base/text.h"

/* systemd-resolved writes "search ." if there is no search domain. c-ares 1.18 then looks up
 * "NAME..", and gives up because that is malformed. An empty domain yields "NAME.". */
static bool repair_root_domain(struct ares_options *options)
{
    bool has_changed = false;
    for (int i = 0; i < options->ndomains; i++) {
        if (string_equal(options->domains[i], ".")) {
            options->domains[i][0] = '\0';
            has_changed = true;
        }
    }
    return has_changed;
}

int resolver_open_channel(ares_channel *ret_channel, struct ares_options options, int mask)
{
    char lookups[] = "fb";
    struct ares_options host = {.domains = NULL};
    options.lookups = lookups;
    mask |= ARES_OPT_LOOKUPS;
    int status = ares_init_options(ret_channel, &options, mask);
    if (status == ARES_SUCCESS &&
        ares_save_options(*ret_channel, &host, &(int){0}) == ARES_SUCCESS &&
        repair_root_domain(&host)) {
        ares_destroy(*ret_channel);
        options.domains = host.domains;
        options.ndomains = host.ndomains;
        status = ares_init_options(ret_channel, &options, mask | ARES_OPT_DOMAINS);
    }
    ares_destroy_options(&host);
    return status;
}
