#include "dns/config.h"

#include <arpa/inet.h>
#include <string.h>

#define WORD_BYTES_MAX 256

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

static void add_server(struct dns_config *config, const char *address)
{
    uint8_t ip[16];
    size_t size_bytes = strlen(address) + 1;
    if (config->servers_count < DNS_SERVERS_MAX && size_bytes <= sizeof(config->servers[0]) &&
        (inet_pton(AF_INET, address, ip) == 1 || inet_pton(AF_INET6, address, ip) == 1))
        memcpy(config->servers[config->servers_count++], address, size_bytes);
}

static void parse_line(struct bytes line, struct dns_config *config)
{
    char word[WORD_BYTES_MAX];
    if (!take_word(&line, word))
        return;
    if (strcmp(word, "nameserver") == 0) {
        if (take_word(&line, word))
            add_server(config, word);
    } else if (strcmp(word, "search") == 0 || strcmp(word, "domain") == 0) {
        config->searches_count = 0; /* The last "search" or "domain" line wins. */
        while (config->searches_count < DNS_SEARCHES_MAX && take_word(&line, word))
            if (word[0] != '\0' && strcmp(word, ".") != 0)
                config->searches_count +=
                    dns_name_parse(word, &config->searches[config->searches_count]);
    } else if (strcmp(word, "options") == 0) {
        while (take_word(&line, word))
            config->rotates = config->rotates || strcmp(word, "rotate") == 0;
    }
}

void dns_config_parse(struct bytes text, struct dns_config *ret_config)
{
    *ret_config = (struct dns_config){0};
    for (size_t start = 0, end; start < text.size_bytes; start = end + 1) {
        for (end = start; end < text.size_bytes && text.data[end] != '\n';)
            end++;
        parse_line((struct bytes){text.data + start, end - start}, ret_config);
    }
    if (ret_config->servers_count == 0)
        add_server(ret_config, "127.0.0.1");
}
