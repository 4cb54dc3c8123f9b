/* Tests who gets a port of a node, and for how long. */
#include <check.h>
#include <netinet/in.h>

#include "base/memory.h"
#include "src/node/network/ports/port_table_ownership_expiry.h"

#define OWNER(its_kind, name, confined)                                                            \
    (&(struct port_owner){.kind = (its_kind),                                                      \
                          .port = 22,                                                              \
                          .protocol = IPPROTO_TCP,                                                 \
                          .namespace_name = name,                                                  \
                          .is_confined = (confined)})

static struct port_table table;

static void teardown(void)
{
    mem_free(table.owners);
    table = (struct port_table){.count = 0};
}

static bool takes(const struct port_owner *wanted)
{
    return port_table_take(&table, wanted, 0) == NULL;
}

static void reboot(void)
{
    buf_auto_t text = BUF_INIT;
    ck_assert(table.is_unsaved);
    buf_append_text(&text, "\n9 6 0 22 x\nrubbish\n");
    port_table_save(&table, &text);
    teardown();
    port_table_load(&table, buf_text(&text), 0);
}

START_TEST(a_tenant_takes_no_port_even_after_a_reboot)
{
    const struct port_owner *owners[] = {OWNER(PORT_HOST, "", false), OWNER(PORT_POD, "bank", true),
                                         OWNER(PORT_SERVICE, "bank", true),
                                         OWNER(PORT_SHOAL, "(proxy)", false)};
    ck_assert(takes(owners[_i]));
    for (int i = 0; i < 2; i++) {
        ck_assert(!takes(OWNER(PORT_POD, "shop", true)));
        ck_assert(!takes(OWNER(PORT_SERVICE, "shop", true)));
        if (i == 0)
            reboot();
        port_table_expire(&table, NULL, PORT_KEPT_MS - 1);
    }
    ck_assert(takes(owners[_i]));
}
END_TEST

START_TEST(an_administrator_takes_a_port_only_while_the_host_does_not_listen)
{
    const struct port_owner *wanted = OWNER(_i == 0 ? PORT_POD : PORT_SERVICE, "web", false);
    for (int i = 0; i < 2; i++) {
        ck_assert(takes(OWNER(PORT_HOST, "", false)) && !takes(wanted));
        port_table_idle(&table);
        ck_assert(takes(wanted) && table.count == 1);
    }
}
END_TEST

START_TEST(a_namespace_keeps_a_port_while_it_declares_it)
{
    struct podnet_declared declared = {.ports = {[22 / 8] = 1 << 22 % 8}};
    ck_assert(takes(OWNER(PORT_POD, "bank", true)));
    port_table_idle(&table);
    port_table_next_idle(&table, declared.namespace_name);
    port_table_expire(&table, &declared, UINT32_MAX);
    port_table_expire(&table, &(struct podnet_declared){.namespace_name = "shop"}, UINT32_MAX);
    ck_assert(!takes(OWNER(PORT_POD, "shop", true)));
    declared.ports[22 / 8] = 0;
    port_table_expire(&table, &declared, PORT_POD_KEPT_MS);
    ck_assert(takes(OWNER(PORT_POD, "shop", true)));
}
END_TEST

START_TEST(the_ports_of_the_host_expire)
{
    ck_assert(
        takes(&(struct port_owner){.kind = PORT_HOST, .port = 50000, .protocol = IPPROTO_UDP}));
    ck_assert(!table.is_unsaved && takes(OWNER(PORT_HOST, "", false)));
    port_table_idle(&table);
    port_table_expire(&table, NULL, PORT_KEPT_MS - 1);
    ck_assert(table.count == 1 && table.owners[0].port == 22);
    port_table_expire(&table, NULL, PORT_KEPT_MS);
    ck_assert_uint_eq(table.count, 0);
}
END_TEST

START_TEST(a_namespace_cannot_collect_idle_ports)
{
    struct port_owner *wanted = OWNER(PORT_SERVICE, "shop", true);
    ck_assert(takes(OWNER(PORT_SERVICE, "bank", true)));
    for (wanted->port = 100; wanted->port < 200; wanted->port++) {
        port_table_idle(&table);
        ck_assert(takes(wanted));
    }
    ck_assert_uint_eq(table.count, PORT_IDLE_MAX + 2);
    ck_assert_str_eq(port_table_find_shared(&table, IPPROTO_TCP, 22)->namespace_name, "bank");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/network/port_table");
    TCase *tcase = tcase_create("port_table");
    tcase_add_checked_fixture(tcase, NULL, teardown);
    tcase_add_loop_test(tcase, a_tenant_takes_no_port_even_after_a_reboot, 0, 4);
    tcase_add_loop_test(tcase, an_administrator_takes_a_port_only_while_the_host_does_not_listen, 0,
                        2);
    tcase_add_test(tcase, a_namespace_keeps_a_port_while_it_declares_it);
    tcase_add_test(tcase, the_ports_of_the_host_expire);
    tcase_add_test(tcase, a_namespace_cannot_collect_idle_ports);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
