/* Prints what the C library resolves: probe NAME...
 *
 * Each line is "NAME KIND: RESULT". The lookups run in parallel, because some wait for a timeout.
 */
#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <netdb.h>
#include <resolv.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

static const struct kind {
    const char *name;
    int family, type; /* `type` is 0 for getaddrinfo. */
    int name_at;      /* Offset of a domain name in the record's data, or -1. */
} kinds[] = {{"A", AF_INET, 0, -1},   {"AAAA", AF_INET6, 0, -1},  {"both", AF_UNSPEC, 0, -1},
             {"SRV", 0, ns_t_srv, 6}, {"TXT", 0, ns_t_txt, -1},   {"MX", 0, ns_t_mx, 2},
             {"PTR", 0, ns_t_ptr, 0}, {"TYPE65280", 0, 65280, -1}};

static void print_failure(bool is_temporary)
{
    printf(is_temporary ? " failed" : " missing");
}

static void print_addresses(const char *name, int family)
{
    const struct addrinfo hints = {
        .ai_flags = AI_CANONNAME, .ai_family = family, .ai_socktype = SOCK_STREAM};
    struct addrinfo *list;
    char text[INET6_ADDRSTRLEN];
    int code = getaddrinfo(name, NULL, &hints, &list);
    if (code != 0) {
        print_failure(code == EAI_AGAIN || code == EAI_FAIL);
        return;
    }
    printf(" name=%s", list->ai_canonname);
    for (const struct addrinfo *each = list; each != NULL; each = each->ai_next)
        if (getnameinfo(each->ai_addr, each->ai_addrlen, text, sizeof(text), NULL, 0,
                        NI_NUMERICHOST) == 0)
            printf(" %s", text);
    freeaddrinfo(list);
}

static void print_record(const ns_msg *message, const ns_rr *record, int name_at)
{
    char name[NS_MAXDNAME] = "";
    printf(" ");
    for (int i = 0; i < (name_at >= 0 ? name_at : ns_rr_rdlen(*record)); i++)
        printf("%02x", ns_rr_rdata(*record)[i]);
    if (name_at >= 0)
        (void)dn_expand(ns_msg_base(*message), ns_msg_end(*message), ns_rr_rdata(*record) + name_at,
                        name, sizeof(name));
    printf("%s", name);
}

static void print_records(const char *name, const struct kind *kind)
{
    static unsigned char answer[65535];
    ns_msg message;
    ns_rr record;
    int count = 0, size = res_search(name, ns_c_in, kind->type, answer, sizeof(answer));
    if (size < 0 || ns_initparse(answer, size, &message) < 0) {
        print_failure(size >= 0 || h_errno == TRY_AGAIN || h_errno == NO_RECOVERY);
        return;
    }
    for (int i = 0; ns_parserr(&message, ns_s_an, i, &record) == 0; i++)
        if ((int)ns_rr_type(record) == kind->type) {
            print_record(&message, &record, kind->name_at);
            count++;
        }
    if (count == 0)
        print_failure(false);
}

int main(int argc, char **argv)
{
    static char line[4096]; /* A pipe does not interleave writes of up to this size. */
    (void)setvbuf(stdout, line, _IOFBF, sizeof(line));
    for (int i = 1; i < argc; i++)
        for (size_t j = 0; j < sizeof(kinds) / sizeof(kinds[0]); j++) {
            if (fork() != 0)
                continue;
            printf("%s %s:", argv[i], kinds[j].name);
            if (kinds[j].type == 0)
                print_addresses(argv[i], kinds[j].family);
            else
                print_records(argv[i], &kinds[j]);
            printf("\n");
            return 0;
        }
    while (wait(NULL) > 0) {
    }
    return 0;
}
