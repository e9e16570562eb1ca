"""The scenario of ClientTests.cs with Debian's python3-kubernetes. Argument: the namespace; the definition of notes is the input."""
import json
import sys
import tempfile
import time
import unittest

from kubernetes import client, config, dynamic, stream, watch

namespace = sys.argv[1]
check = unittest.TestCase()
config.load_kube_config()
core = client.CoreV1Api()
custom = client.CustomObjectsApi()
extensions = client.ApiextensionsV1Api()


def events(listing, is_last, *arguments, **query):
    """The events of a watch, up to the first that is the last."""
    seen = []
    for event in watch.Watch().stream(listing, *arguments, timeout_seconds=120, **query):
        seen.append(event)
        if is_last(event):
            return seen
    raise AssertionError(f"the watch has ended after {seen}")


def refused(code, reason, call, *arguments, **options):
    """The Status of a call that has to fail."""
    with check.assertRaises(client.ApiException) as caught:
        call(*arguments, **options)
    status = json.loads(caught.exception.body)
    check.assertEqual((code, reason), (caught.exception.status, status["reason"]), status)
    return status


container = client.V1Container(name="web", image="localhost/trireme:dev", args=["demo"])
pod = core.create_namespaced_pod(namespace, client.V1Pod(metadata=client.V1ObjectMeta(name="web"), spec=client.V1PodSpec(containers=[container])))
check.assertIsNotNone(pod.metadata.creation_timestamp.tzinfo)
definition = extensions.create_custom_resource_definition(json.load(sys.stdin))

# Its models refuse an answer that lacks a field which was required in their day.
check.assertEqual("linux", core.read_node("server-1").status.node_info.operating_system)
check.assertEqual(443, core.read_namespaced_service("kubernetes", "default").spec.ports[0].port)
check.assertTrue(client.RbacAuthorizationV1Api().read_cluster_role("cluster-admin").rules)
check.assertEqual("1", client.VersionApi().get_code().major)

# Patches of every kind, and a watch that sees each.
cache = tempfile.TemporaryDirectory()
maps = dynamic.DynamicClient(client.ApiClient(), cache_file=f"{cache.name}/discovery").resources.get(api_version="v1", kind="ConfigMap")
created = core.create_namespaced_config_map(namespace, {"metadata": {"name": "settings"}, "data": {"a": "created"}})
core.patch_namespaced_config_map("settings", namespace, [{"op": "replace", "path": "/data/a", "value": "json"}])
maps.patch({"data": {"a": "merge"}}, name="settings", namespace=namespace, content_type="application/merge-patch+json")
core.patch_namespaced_config_map("settings", namespace, {"data": {"a": "strategic"}})
wanted = dict(body="apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\ndata: {a: applied}\n", name="settings", namespace=namespace, field_manager="scenario")
check.assertEqual(".data.a", refused(409, "Conflict", maps.server_side_apply, **wanted)["details"]["causes"][0]["field"])
applied = maps.server_side_apply(force_conflicts=True, **wanted)
check.assertEqual(["scenario"], [m.manager for m in applied.metadata.managedFields if m.operation == "Apply"])
cache.cleanup()

refused(409, "Conflict", core.replace_namespaced_config_map, "settings", namespace, created)
refused(409, "AlreadyExists", core.create_namespaced_config_map, namespace, {"metadata": {"name": "settings"}})
invalid = refused(422, "Invalid", core.create_namespaced_config_map, namespace, {"metadata": {"name": "No Name"}})
check.assertEqual("metadata.name", invalid["details"]["causes"][0]["field"])
core.delete_namespaced_config_map("settings", namespace)
refused(404, "NotFound", core.read_namespaced_config_map, "settings", namespace)
changes = events(core.list_namespaced_config_map, lambda e: e["type"] == "DELETED", namespace,
                 resource_version=created.metadata.resource_version, field_selector="metadata.name=settings")
check.assertEqual(["MODIFIED json", "MODIFIED merge", "MODIFIED strategic", "MODIFIED applied", "DELETED applied"], [f"{e['type']} {e['object'].data['a']}" for e in changes])

# Custom resources: defaults, validation, status, pages.
events(extensions.list_custom_resource_definition, lambda e: any((c.type, c.status) == ("Established", "True") for c in e["object"].status.conditions or []),
       field_selector=f"metadata.name={definition.metadata.name}")
notes = (definition.spec.group, "v1", namespace, "notes")


def note(name, words):
    return {"apiVersion": f"{definition.spec.group}/v1", "kind": "Note", "metadata": {"name": name}, "spec": {"text": words}}


check.assertEqual("yellow", custom.create_namespaced_custom_object(*notes, note("a", "milk"))["spec"]["colour"])
custom.create_namespaced_custom_object(*notes, note("b", "bread"))
check.assertEqual("spec.text", refused(422, "Invalid", custom.create_namespaced_custom_object, *notes, note("c", "x" * 101))["details"]["causes"][0]["field"])
page = custom.list_namespaced_custom_object(*notes, limit=1)
rest = custom.list_namespaced_custom_object(*notes, _continue=page["metadata"]["continue"])
check.assertEqual([["milk"], ["bread"]], [[n["spec"]["text"] for n in part["items"]] for part in (page, rest)])
custom.patch_namespaced_custom_object_status(*notes, "a", {"status": {"read": True}})
[change] = events(custom.list_namespaced_custom_object, lambda e: True, *notes, resource_version=page["metadata"]["resourceVersion"])
check.assertEqual(("MODIFIED", {"read": True}), (change["type"], change["object"]["status"]))

# Logs and commands. A container that runs may not have said anything yet.
events(core.list_namespaced_pod, lambda e: e["object"].status.phase == "Running", namespace)
while "listening" not in core.read_namespaced_pod_log("web", namespace):
    time.sleep(0.1)
check.assertRegex(next(watch.Watch().stream(core.read_namespaced_pod_log, "web", namespace, timestamps=True)), r"^\d{4}-\S+Z web is listening")


def run(word):
    command = stream.stream(core.connect_get_namespaced_pod_exec, "web", namespace, command=["/usr/local/bin/trireme", word],
                            stdin=False, stdout=True, stderr=True, tty=False, _preload_content=False)
    command.run_forever(timeout=120)
    return command.returncode, command.read_stdout(timeout=0), command.read_stderr(timeout=0)


code, output, _ = run("--version")
check.assertEqual(0, code)
check.assertRegex(output, r"^\d+\.\d+\.\d+")
code, _, errors = run("nonsense")
check.assertEqual(2, code)
check.assertIn("nonsense", errors)
print("done")
