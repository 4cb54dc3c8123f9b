"""Checks the pages of the custom resources in custom.yaml, as an administrator and as alice, whose token is the argument."""
import json
import sys

from chromium import (await_loaded, await_text, await_true, check, click, console_errors, log_in, log_in_as_root, open_browser, screenshot,
                      shoal, text, texts, visit)

MARKUP = "<img src=x onerror=document.title=1>"


def lists_kinds_and_printer_columns(browser):
    visit(browser, "custom", "Vault")
    check(texts(browser, "tbody td") == ["Backup", "example.com/v1", "Namespace", "Vault", "example.com/v1beta1", "Cluster",
                                         "Service", "serving.example.com/v1", "Namespace"], "the kinds are wrong")
    screenshot(browser, "admin-custom-kinds")
    click(browser, "Backup")
    await_text(browser, "s3://shop/orders")
    check(texts(browser, "th") == ["Name", "Namespace", "Target", "Copies", "Paused", "Ready", "Age"], "the columns are wrong")
    check(texts(browser, "tbody tr:last-child td")[:-1] == ["orders", "shop", "s3://shop/orders", "7", "false", "True"], "the cells are wrong")
    screenshot(browser, "admin-custom-list")
    shoal("patch", "backups.example.com", "site", "--type", "merge", "-p", json.dumps({"spec": {"target": MARKUP}}))
    await_text(browser, MARKUP)
    check(not browser.find_elements("tag name", "img"), "markup from a cell was interpreted")
    click(browser, "orders")
    for word in ("Cipher", "The latest copy is complete.", "cipher: aes-256", "Removed the oldest copy"):
        await_text(browser, word)
    await_loaded(browser)
    screenshot(browser, "admin-custom-object")


def keeps_kinds_with_the_same_name_apart(browser):
    visit(browser, "object/Service/shop/storefront", "NodePort")
    check("WokenUp" not in text(browser), "the built-in Service shows an event of the custom one")
    visit(browser, "custom/services.serving.example.com", "storefront")
    click(browser, "storefront")
    for word in ("concurrency: 50", "WokenUp"):
        await_text(browser, word)
    check("Cannot be displayed" not in text(browser) and not texts(browser, "main button"), "the custom Service is treated as a built-in one")


def links_to_an_owner_without_a_namespace(browser):
    owner = {"apiVersion": "example.com/v1beta1", "kind": "Vault", "name": "basement",
             "uid": shoal("get", "vault", "basement", "-o", "jsonpath={.metadata.uid}")}
    shoal("apply", "-f", "-", given=json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "inventory", "ownerReferences": [owner]}}))
    visit(browser, "object/ConfigMap/default/inventory", "owned by")
    click(browser, "basement")
    await_text(browser, "kind: Vault")
    shoal("patch", "vault", "basement", "--type", "merge", "-p", '{"metadata": {"finalizers": ["example.com/lock"]}}')
    shoal("delete", "vault", "basement", "--wait=false")
    await_text(browser, "Waiting for example.com/lock")
    shoal("patch", "vault", "basement", "--type", "merge", "-p", '{"metadata": {"finalizers": null}}')
    await_text(browser, "was not found")


def notices_a_deleted_definition(browser):
    visit(browser, "custom/vaults.example.com", "No objects")
    shoal("delete", "crd", "vaults.example.com")
    await_text(browser, "was not found")


def a_viewer_sees_only_what_a_role_grants(browser):
    visit(browser, "custom", "Backup")
    check(texts(browser, "tbody a") == ["Backup"], "a kind is offered that the viewer may not list")
    for route in ("custom/services.serving.example.com", "object/Service.serving.example.com/shop/storefront", "object/Backup.example.com/default/site"):
        visit(browser, route, "Your role does not allow")
    click(browser, "Log out")
    await_text(browser, "Log in")
    log_in(browser, shoal("access", "create", "carol", "--role", "view"))
    visit(browser, "custom", "No custom resources")
    await_true("the menu", lambda: "Events" in texts(browser, "nav a"))
    check("Custom resources" not in texts(browser, "nav a"), "the menu offers a page without contents")
    shoal("access", "revoke", "carol")


def main():
    with open_browser() as browser:
        log_in_as_root(browser)
        for step in (lists_kinds_and_printer_columns, keeps_kinds_with_the_same_name_apart, links_to_an_owner_without_a_namespace,
                     notices_a_deleted_definition):
            step(browser)
        errors = console_errors(browser)
        check(not errors, f"browser errors: {errors}")
        click(browser, "Log out")
        await_text(browser, "Log in")
        log_in(browser, sys.argv[1])
        a_viewer_sees_only_what_a_role_grants(browser)


main()
