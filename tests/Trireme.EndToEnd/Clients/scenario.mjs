// The scenario of ClientTests.cs with @kubernetes/client-node. Arguments: the folder that it is installed in, the namespace; the definition of notes is the input.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { setTimeout } from 'node:timers/promises';

const [folder, namespace] = process.argv.slice(2);
const k8s = await import(createRequire(`${folder}/`).resolve('@kubernetes/client-node'));
const config = new k8s.KubeConfig();
config.loadFromDefault();
const core = config.makeApiClient(k8s.CoreV1Api);
const custom = config.makeApiClient(k8s.CustomObjectsApi);
const objects = k8s.KubernetesObjectApi.makeApiClient(config);
const as = strategy => k8s.setHeaderOptions('Content-Type', strategy);

// The events of a watch, up to the first that is the last.
function watch(path, query, isLast) {
  return new Promise((resolve, reject) => {
    const events = [];
    const watching = new k8s.Watch(config).watch(path, query, (type, object) => {
      events.push({ type, object });
      if (isLast(type, object)) {
        resolve([...events]);
        watching.then(request => request.abort());
      }
    }, error => reject(error ?? new Error(`the watch of ${path} has ended`)));
  });
}

// The Status of a call that has to fail.
async function refused(code, reason, call) {
  const error = await call.then(() => assert.fail(`no ${reason}`), e => e);
  assert.equal(error.code, code, error);
  const status = typeof error.body === 'string' ? JSON.parse(error.body) : error.body;
  assert.equal(status.reason, reason);
  return status;
}

const container = { name: 'web', image: 'localhost/trireme:dev', args: ['demo'] };
const pod = await core.createNamespacedPod({ namespace, body: { metadata: { name: 'web' }, spec: { containers: [container] } } });
assert.ok(pod.metadata.creationTimestamp.getTime() > 0);
const input = await text(process.stdin);
const definition = JSON.parse(input);
await config.makeApiClient(k8s.ApiextensionsV1Api).createCustomResourceDefinition({ body: k8s.loadYaml(input) });

// Patches of every kind, and a watch that sees each.
const map = { namespace, name: 'settings' };
const created = await core.createNamespacedConfigMap({ namespace, body: { metadata: { name: map.name }, data: { a: 'created' } } });
const from = { resourceVersion: created.metadata.resourceVersion, fieldSelector: `metadata.name=${map.name}` };
const changes = watch(`/api/v1/namespaces/${namespace}/configmaps`, from, type => type === 'DELETED');
await core.patchNamespacedConfigMap({ ...map, body: [{ op: 'replace', path: '/data/a', value: 'json' }] });
await core.patchNamespacedConfigMap({ ...map, body: { data: { a: 'merge' } } }, as(k8s.PatchStrategy.MergePatch));
await core.patchNamespacedConfigMap({ ...map, body: { data: { a: 'strategic' } } }, as(k8s.PatchStrategy.StrategicMergePatch));
const wanted = { apiVersion: 'v1', kind: 'ConfigMap', metadata: map, data: { a: 'applied' } };
const apply = force => objects.patch(wanted, undefined, undefined, 'scenario', force, k8s.PatchStrategy.ServerSideApply);
assert.equal((await refused(409, 'Conflict', apply(false))).details.causes[0].field, '.data.a');
assert.deepEqual((await apply(true)).metadata.managedFields.filter(m => m.operation === 'Apply').map(m => m.manager), ['scenario']);

await refused(409, 'Conflict', core.replaceNamespacedConfigMap({ ...map, body: created }));
await refused(409, 'AlreadyExists', core.createNamespacedConfigMap({ namespace, body: wanted }));
const invalid = await refused(422, 'Invalid', core.createNamespacedConfigMap({ namespace, body: { metadata: { name: 'No Name' } } }));
assert.equal(invalid.details.causes[0].field, 'metadata.name');
await core.deleteNamespacedConfigMap(map);
await refused(404, 'NotFound', core.readNamespacedConfigMap(map));
assert.deepEqual(
  (await changes).map(e => `${e.type} ${e.object.data.a}`),
  ['MODIFIED json', 'MODIFIED merge', 'MODIFIED strategic', 'MODIFIED applied', 'DELETED applied']);

// Custom resources: defaults, validation, status, pages, and the informer that controllers are made of.
await watch('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', { fieldSelector: `metadata.name=${definition.metadata.name}` },
  (_, seen) => seen.status?.conditions?.some(c => c.type === 'Established' && c.status === 'True'));
const notes = { group: definition.spec.group, version: 'v1', namespace, plural: 'notes' };
const note = (name, words) => ({ apiVersion: `${notes.group}/v1`, kind: 'Note', metadata: { name, namespace }, spec: { text: words } });
assert.equal((await custom.createNamespacedCustomObject({ ...notes, body: note('a', 'milk') })).spec.colour, 'yellow');
while (!(await objects.resource(`${notes.group}/v1`, 'Note').catch(() => null))) {
  await setTimeout(100); // discovery follows on each server in its own time
}
await objects.patch(note('b', 'bread'), undefined, undefined, 'scenario', false, k8s.PatchStrategy.ServerSideApply);
const long = await refused(422, 'Invalid', custom.createNamespacedCustomObject({ ...notes, body: note('c', 'x'.repeat(101)) }));
assert.equal(long.details.causes[0].field, 'spec.text');
const page = await custom.listNamespacedCustomObject({ ...notes, limit: 1 });
const rest = await custom.listNamespacedCustomObject({ ...notes, _continue: page.metadata.continue });
assert.deepEqual([page, rest].map(list => list.items.map(n => n.spec.text)), [['milk'], ['bread']]);

const informer = k8s.makeInformer(config, `/apis/${notes.group}/v1/namespaces/${namespace}/notes`, () => custom.listNamespacedCustomObject(notes));
const updated = new Promise((resolve, reject) => {
  informer.on('update', resolve);
  informer.on('error', reject);
});
await informer.start();
await custom.patchNamespacedCustomObjectStatus({ ...notes, name: 'a', body: { status: { read: true } } }, as(k8s.PatchStrategy.MergePatch));
assert.deepEqual((await updated).status, { read: true });
assert.equal(informer.list().length, 2);
await informer.stop();

// Logs and commands. A container that runs may not have said anything yet.
await watch(`/api/v1/namespaces/${namespace}/pods`, {}, (_, seen) => seen.status.phase === 'Running');
while (!(await core.readNamespacedPodLog({ namespace, name: 'web' })).includes('listening')) {
  await setTimeout(100);
}

const log = new PassThrough();
await new k8s.Log(config).log(namespace, 'web', 'web', log, { timestamps: true });
assert.match(await text(log), /^\d{4}-\S+Z web is listening/);

async function exec(word) {
  const [output, errors] = [new PassThrough(), new PassThrough()];
  const status = await new Promise((resolve, reject) => {
    new k8s.Exec(config).exec(namespace, 'web', 'web', ['/usr/local/bin/trireme', word], output, errors, null, false, resolve).catch(reject);
  });
  return { status, output: await text(output.end()), errors: await text(errors.end()) };
}

const done = await exec('--version');
assert.equal(done.status.status, 'Success');
assert.match(done.output, /^\d+\.\d+\.\d+/);
const failed = await exec('nonsense');
assert.deepEqual(failed.status.details.causes, [{ reason: 'ExitCode', message: '2' }]);
assert.match(failed.errors, /nonsense/);
console.log('done');
