/* Expands the strings that stand for maps or lists: commands, devices, ports and volumes. */
#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/cli/compose/load/load.h"

/* The approximate size of a port in long syntax. */
#define PORT_BYTES 80

json_t *expand_dependency(struct compose_source *source, const char *text,
                          const struct model_path *path)
{
    return json_pack("{s:s, s:b}", "condition", "service_started", "required", true);
}

/* ---- Commands */

/* Appends the next word, and returns the text after it, or NULL if a quote or parenthesis is
 * unmatched. Backquotes and $(...) keep a word together, but remain part of it. */
static const char *read_word(const char *text, struct buf *word)
{
    char closer = '\0';
    for (; *text != '\0' && (closer != '\0' || strchr(" \t\r\n;&|<>", *text) == NULL); text++) {
        char c = *text;
        if (c == '\\' && closer != '\'') {
            if (*++text == '\0')
                return NULL;
            buf_append_byte(word, (uint8_t)(*text == 'n' ? '\n' : *text == 't' ? '\t' : *text));
            continue;
        }
        bool is_syntax = closer != '\0' ? c == closer : strchr("\"'`()", c) != NULL;
        bool follows_dollar = word->size_bytes > 0 && word->data[word->size_bytes - 1] == '$';
        if (is_syntax && closer == '\0' && (c == ')' || (c == '(' && !follows_dollar)))
            return NULL;
        if (is_syntax)
            closer = closer != '\0' ? '\0' : c == '(' ? ')' : c;
        if (!is_syntax || (c != '"' && c != '\''))
            buf_append_byte(word, (uint8_t)c);
    }
    return closer == '\0' ? text : NULL;
}

json_t *expand_command(struct compose_source *source, const char *text,
                       const struct model_path *path)
{
    json_t *words = json_array();
    const char *at = text;
    while (at != NULL && *(at += strspn(at, " \t\r\n")) != '\0') {
        buf_auto_t word = BUF_INIT;
        if (strchr(";&|<>", at[is_digit(at[0]) && at[1] == '>']) != NULL) {
            source_note(source, path,
                        "as in Compose, the command ends at the first shell operator; use sh -c");
            break;
        }
        at = read_word(at, &word);
        push(words, json_string(buf_text(&word)));
        source_inherit_privacy(source, text, buf_text(&word));
    }
    if (at != NULL)
        return words;
    json_decref(words);
    return source_error(source, path, "unterminated quote, or a parenthesis outside of quotes");
}

/* ---- Devices and volumes */

json_t *expand_device(struct compose_source *source, const char *text,
                      const struct model_path *path)
{
    json_auto_t *parts = split_text(text, ":");
    size_t count = json_array_size(parts);
    return count > 3
               ? source_error(source, path, "must have the form SOURCE[:TARGET[:PERMISSIONS]]")
               : json_pack("{s:s, s:s, s:s}", "source", text_at(parts, 0), "target",
                           text_at(parts, text_at(parts, 1)[0] != '\0'), "permissions",
                           count == 3 ? text_at(parts, 2) : "rwm");
}

static void add_volume_option(struct compose_source *source, json_t *mount, const char *option,
                              const struct model_path *path)
{
    static const char *const propagations[] = {"private", "rprivate", "shared", "rshared",
                                               "slave",   "rslave",   NULL};
    static const char *const without_effect[] = {"", "cached", "delegated", "consistent", NULL};
    if (STRING_IS_ONE_OF(option, "ro", "rw"))
        put(mount, "read_only", json_boolean(option[1] == 'o'));
    else if (string_equal(option, "nocopy"))
        put(map_at(mount, "volume"), "nocopy", json_true());
    else if (STRING_IS_ONE_OF(option, "z", "Z"))
        put(map_at(mount, "bind"), "selinux", json_string(option));
    else if (string_in_list(option, propagations))
        put(map_at(mount, "bind"), "propagation", json_string(option));
    else if (!string_in_list(option, without_effect))
        source_note(source, path, "ignored: unknown option '%.40s'", option);
}

json_t *expand_volume(struct compose_source *source, const char *text,
                      const struct model_path *path)
{
    json_auto_t *parts = split_text(text, ":");
    size_t count = json_array_size(parts);
    if (count > 3 || json_list_has(parts, ""))
        return source_error(source, path, "must have the form [SOURCE:]TARGET[:OPTIONS]");
    const char *type = count > 1 && strchr("./~", text[0]) != NULL ? "bind" : "volume";
    json_t *mount = json_pack("{s:s, s:s, s:o, s:{}}", "type", type, "source",
                              count > 1 ? text_at(parts, 0) : "", "target",
                              path_simplify(text_at(parts, count > 1)), type);
    json_auto_t *options = split_text(text_at(parts, 2), ",");
    for (size_t i = 0; i < json_array_size(options); i++)
        add_volume_option(source, mount, text_at(options, i), path);
    return mount;
}

/* ---- Ports */

bool is_ip_address(const char *text)
{
    struct in6_addr address;
    return inet_pton(AF_INET, text, &address) == 1 || inet_pton(AF_INET6, text, &address) == 1;
}

struct port_range {
    long first, count;
};

/* The parts of "[[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL]". */
struct port_mapping {
    const char *address, *protocol;
    struct port_range published, target; /* `published.count` may be 0. */
};

/* Parses "80" or "3000-3005". */
static bool parse_range(const char *text, struct port_range *ret_range)
{
    char *end = NULL;
    long first = strtol(text, &end, 10), last = first;
    if (*end == '-' && is_digit(end[1]))
        last = strtol(end + 1, &end, 10);
    if (!is_digit(text[0]) || *end != '\0' || last < first || last > UINT16_MAX)
        return false;
    *ret_range = (struct port_range){.first = first, .count = last - first + 1};
    return true;
}

/* Removes the last part of `text` that follows a colon, and returns it. Empties `text` if there is
 * no colon. */
static char *cut_last(char **text)
{
    char *part = *text, *colon = strrchr(part, ':');
    *text = colon != NULL ? part : part + strlen(part);
    if (colon == NULL)
        return part;
    *colon = '\0';
    return colon + 1;
}

/* The result points into `text`, which is modified. */
static bool parse_mapping(char *text, struct port_mapping *ret_mapping)
{
    static const char *const protocols[] = {"tcp", "udp", "sctp", NULL};
    char *protocol = cut_last(&text);
    const char *target = strsep(&protocol, "/"), *published = cut_last(&text);
    for (char *c = protocol; c != NULL && *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    if (text[0] == '[' && text[strlen(text) - 1] == ']') {
        text[strlen(text) - 1] = '\0';
        text++;
    }
    struct port_mapping mapping = {
        .address = text, .protocol = protocol != NULL && *protocol != '\0' ? protocol : "tcp"};
    if (!parse_range(target, &mapping.target) || !string_in_list(mapping.protocol, protocols) ||
        (published[0] != '\0' && !parse_range(published, &mapping.published)) ||
        (text[0] != '\0' && !is_ip_address(text)))
        return false;
    *ret_mapping = mapping;
    return mapping.published.count == 0 || mapping.target.count == 1 ||
           mapping.published.count == mapping.target.count;
}

static json_t *port_at(const struct port_mapping *mapping, long offset)
{
    const struct port_range *published = &mapping->published;
    json_t *port =
        json_pack("{s:s, s:I, s:s}", "mode", "ingress", "target",
                  (json_int_t)(mapping->target.first + offset), "protocol", mapping->protocol);
    if (mapping->address[0] != '\0')
        put(port, "host_ip", json_string(mapping->address));
    if (published->count > mapping->target.count)
        put(port, "published",
            json_sprintf("%ld-%ld", published->first, published->first + published->count - 1));
    else if (published->count > 0)
        put(port, "published", json_sprintf("%ld", published->first + offset));
    return port;
}

json_t *expand_port(struct compose_source *source, const char *text, const struct model_path *path)
{
    struct port_mapping mapping;
    MEM_AUTO char *copy = mem_strdup(text);
    json_t *ports = NULL;
    if (!parse_mapping(copy, &mapping))
        source_error(source, path,
                     "must have the form [[ADDRESS:]PUBLISHED:]CONTAINER[/PROTOCOL], such as "
                     "8080:80");
    else if (source_charge(source, (size_t)mapping.target.count * PORT_BYTES))
        ports = json_array();
    for (long i = 0; ports != NULL && i < mapping.target.count; i++)
        push(ports, port_at(&mapping, i));
    return ports;
}
