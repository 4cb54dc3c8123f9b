#include "dns/config.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"

#define WORD_BYTES_MAX 256
#define NDOTS_MAX      15
#define TIMEOUT_S_MAX  30
#define ATTEMPTS_MAX   5

static bool is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r';
}

/* Removes the next word from `line`. Returns false at the end of the line or at a comment. A word
 * that is too long comes back empty. */
static bool take_word(struct bytes *line, char word[static WORD_BYTES_MAX])
{
    size_t start = 0;
    while (start < line->size_bytes && is_blank(line->data[start]))
        start++;
    size_t end = start;
    while (end < line->size_bytes && !is_blank(line->data[end]) && line->data[end] != '#' &&
           line->data[end] != ';')
        end++;
    size_t size_bytes = end - start < WORD_BYTES_MAX ? end - start : 0;
    memcpy(word, line->data + start, size_bytes);
    word[size_bytes] = '\0';
    *line = (struct bytes){line->data + end, line->size_bytes - end};
    return end > start;
}

static void add_server(struct dns_config *config, char *word)
{
    struct dns_server_address server = {.ip = {[10] = 0xff, [11] = 0xff}};
    char *zone = strchr(word, '%');
    if (zone != NULL)
        *zone++ = '\0';
    if (zone != NULL && strlen(zone) < sizeof(server.interface))
        memcpy(server.interface, zone, strlen(zone));
    if (config->servers_count < DNS_SERVERS_MAX && (inet_pton(AF_INET, word, server.ip + 12) == 1 ||
                                                    inet_pton(AF_INET6, word, server.ip) == 1))
        config->servers[config->servers_count++] = server;
}

/* Sets `number` if the word is `prefix` followed by a value, which is clamped to the range. */
static void parse_number(const char *word, const char *prefix, unsigned min, unsigned max,
                         unsigned *number)
{
    if (!string_has_prefix(word, prefix))
        return;
    unsigned long value = strtoul(word + strlen(prefix), NULL, 10);
    *number = value < min ? min : value > max ? max : (unsigned)value;
}

static void parse_option(const char *word, struct dns_config *config)
{
    parse_number(word, "ndots:", 0, NDOTS_MAX, &config->search.ndots);
    parse_number(word, "timeout:", 1, TIMEOUT_S_MAX, &config->timeout_s);
    parse_number(word, "attempts:", 1, ATTEMPTS_MAX, &config->attempts_count);
    config->rotates = config->rotates || string_equal(word, "rotate");
    config->uses_edns = config->uses_edns || string_equal(word, "edns0");
    config->uses_tcp = config->uses_tcp || string_equal(word, "use-vc");
}

static void parse_line(struct bytes line, struct dns_config *config)
{
    char word[WORD_BYTES_MAX];
    if (!take_word(&line, word))
        return;
    if (string_equal(word, "nameserver")) {
        if (take_word(&line, word))
            add_server(config, word);
    } else if (STRING_IS_ONE_OF(word, "search", "domain")) {
        struct dns_search_list *list = &config->search;
        list->domains_count = 0; /* The last "search" or "domain" line wins. */
        while (list->domains_count < DNS_SEARCHES_MAX && take_word(&line, word))
            if (word[0] != '\0' && !string_equal(word, "."))
                list->domains_count += dns_name_parse(word, &list->domains[list->domains_count]);
    } else if (string_equal(word, "options")) {
        while (take_word(&line, word))
            parse_option(word, config);
    }
}

void dns_config_parse(struct bytes text, struct dns_config *ret_config)
{
    *ret_config = (struct dns_config){.search.ndots = 1, .timeout_s = 5, .attempts_count = 2};
    for (size_t start = 0, end; start < text.size_bytes; start = end + 1) {
        for (end = start; end < text.size_bytes && text.data[end] != '\n';)
            end++;
        parse_line((struct bytes){text.data + start, end - start}, ret_config);
    }
    if (ret_config->servers_count == 0)
        add_server(ret_config, (char[]){"127.0.0.1"});
}
