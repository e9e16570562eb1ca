using System.Text;
using CsCheck;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Api.Selectors;
using Trireme.Scheduler.Framework;
using static Trireme.Scheduler.Tests.Objects;

namespace Trireme.Scheduler.Tests.Model;

/// <summary>One scheduler lives through a history of changes, so that all that it keeps between pods is on trial; <see cref="Reference"/> sees only how things are.</summary>
public sealed class DecisionProperties
{
    private enum Change
    {
        Schedule,
        PutPod,
        EndPod,
        DeletePod,
        PutNode,
        DeleteNode,
        LabelNamespace,
    }

    [Fact]
    public void Verdicts_scores_and_victims_are_those_of_the_reference()
    {
        (int Times, Change Change)[] mix =
            [(10, Change.Schedule), (6, Change.PutPod), (1, Change.EndPod), (2, Change.DeletePod), (2, Change.PutNode), (1, Change.DeleteNode), (1, Change.LabelNamespace)];
        var changes = Examples.Any([.. mix.SelectMany(m => Enumerable.Repeat(m.Change, m.Times))]);
        var steps = Gen.Select(changes, Gen.Int[0, 59], Examples.Pods(), Examples.Nodes(), (change, which, pod, node) => new Step(change, which, pod, node));
        Gen.Select(Examples.Nodes().Array[2, Examples.NodeNames], steps.Array[1, 60]).Sample(
            history =>
            {
                using var cluster = new Cluster();
                foreach (var (number, step) in history.Item1.Select((node, i) => new Step(Change.PutNode, i, null, node)).Concat(history.Item2).Index())
                {
                    cluster.Apply(step, number);
                }
            },
            iter: 1500,
            print: history => string.Join('\n', history.Item1.Select(Json).Concat(history.Item2.Select(s => s.ToString()))));
    }

    private static string Json<T>(T model)
        where T : class, IModel<T> => Encoding.UTF8.GetString(ModelJson.ToUtf8(model));

    private sealed record Step(Change Change, int Which, Pod? Pod, Node Node)
    {
        public override string ToString() => $"{Change} {Which} {(Change is Change.Schedule or Change.PutPod ? Json(Pod!) : Change == Change.PutNode ? Json(Node) : "")}";
    }

    private sealed class Cluster : IDisposable
    {
        private readonly Simulation _simulation = new();
        private readonly List<Pod> _nominated = [];

        public Cluster()
        {
            (_simulation.Lister.Namespaces["one"], _simulation.Lister.Namespaces["two"]) = ([], []);
            _simulation.Lister.Selector = pod => LabelRequirements.Of(KinOf(pod.Pod));
            _simulation.Lister.Budgets.Add(new PodDisruptionBudget
            {
                Metadata = new ObjectMeta { Namespace = "one" },
                Spec = new PodDisruptionBudgetSpec { Selector = Selector("app", "a") },
                Status = new PodDisruptionBudgetStatus { DisruptionsAllowed = 1 },
            });
        }

        public void Dispose() => _simulation.Dispose();

        public void Apply(Step step, int number)
        {
            var node = $"n{step.Which % Examples.NodeNames}";
            var existing = _simulation.Pods.ElementAtOrDefault(step.Which % Math.Max(1, _simulation.Pods.Count))?.Clone();
            switch (step.Change)
            {
                case Change.Schedule:
                    Schedule(Named(step.Pod!, number));
                    break;
                case Change.PutPod:
                    _simulation.Add(Named(step.Pod!, number).With(s => s.NodeName = node));
                    break;
                case Change.EndPod when existing?.Spec!.NodeName is not null:
                    existing.Metadata.DeletionTimestamp = DateTimeOffset.UnixEpoch;
                    _simulation.Add(existing);
                    break;
                case Change.DeletePod when existing is not null:
                    _simulation.Delete(existing.Metadata.Name!);
                    _nominated.RemoveAll(p => p.Metadata.Name == existing.Metadata.Name);
                    break;
                case Change.PutNode:
                    _simulation.Add(Named(step.Node, node));
                    break;
                case Change.DeleteNode:
                    _simulation.DeleteNode(node);
                    break;
                case Change.LabelNamespace:
                    _simulation.Lister.Namespaces[step.Which % 2 == 0 ? "one" : "two"] = new() { ["team"] = step.Which % 3 == 0 ? "y" : "x" };
                    break;
            }
        }

        private static LabelSelector? KinOf(Pod pod) => pod.Metadata.Labels?.GetValueOrDefault("app") is { } app ? Selector("app", app) : null;

        /// <summary>No two start at the same time, so that the order of victims is not open.</summary>
        private static Pod Named(Pod example, int number)
        {
            var pod = example.Clone();
            (pod.Metadata.Name, pod.Metadata.Uid, pod.Status!.StartTime) = ($"p{number}", $"uid-{number}", DateTimeOffset.UnixEpoch.AddSeconds(number * 37 % 101));
            return pod;
        }

        private static Node Named(Node example, string name) => example.Clone().With(node =>
        {
            (node.Metadata.Name, node.Metadata.Labels) = (name, (node.Metadata.Labels ?? []).ToDictionary(l => l.Key, l => l.Value == "own" ? name : l.Value));
        });

        private void Schedule(Pod pod)
        {
            var name = pod.Metadata.Name!;
            var reference = new Reference(
                [.. _simulation.Nodes], [.. _simulation.Pods.Where(p => p.Spec!.NodeName is not null)], [.. _nominated], _simulation.Lister.Namespaces, _simulation.Lister.Budgets);
            var best = CompareNodes(pod, reference);

            // The clock stands still: no pod that was refused gets past its back-off.
            _simulation.Preempted.Clear();
            _simulation.Add(pod).Run(early: false);
            if (best.Count > 0)
            {
                Assert.Contains(_simulation.Pod(name).Spec!.NodeName, best);
                return;
            }

            var (node, victims) = reference.Preempt(pod) ?? ("", []);
            Assert.Equal((null, node), (_simulation.Pod(name).Spec!.NodeName, _simulation.Pod(name).Status!.NominatedNodeName ?? ""));
            Assert.Equal(victims.Select(v => v.Metadata.Name).Order(), _simulation.Preempted.Order());
            if (victims.Count > 0)
            {
                _nominated.RemoveAll(p => p.Spec!.NodeName == node && p.Spec.Priority < pod.Spec!.Priority);
                _nominated.Add(pod.Clone().With(s => s.NodeName = node));
            }
        }

        /// <summary>Holds the verdict and the score of each node against the reference, and returns the nodes that it finds best.</summary>
        private List<string?> CompareNodes(Pod pod, Reference reference)
        {
            var (framework, snapshot, state, info) = (_simulation.Framework, _simulation.ScheduleOne.Snapshot, new CycleState(), new PodInfo(pod));
            _simulation.Cache.UpdateSnapshot(snapshot);
            framework.Nominator.UpdateSnapshot(snapshot);
            Assert.True(framework.RunPreFilter(state, info, new Diagnosis(snapshot)).Status.IsSuccess);

            var fitting = new List<Node>();
            foreach (var node in reference.Nodes)
            {
                var status = framework.RunFiltersWithNominatedPods(state, info, snapshot.Find(node.Metadata.Name!)!);
                Assert.Equal(reference.Filter(pod, node), status.IsSuccess ? null : new Refusal(status.Plugin, status.Code == SchedulingCode.Unschedulable));
                fitting.AddRange(status.IsSuccess ? [node] : []);
            }

            // A plugin that would give all nodes the same is left out, so it is the distances that must agree.
            var (expected, actual) = (reference.Score(pod, fitting, KinOf(pod)), new long[fitting.Count]);
            framework.RunScores(state, info, [.. fitting.Select(n => snapshot.Find(n.Metadata.Name!)!)], snapshot, actual, new long[fitting.Count]);
            Assert.Equal(expected.Select(s => s - expected.Min()), actual.Select(s => s - actual.Min()));
            return [.. fitting.Where((_, i) => expected[i] == expected.Max()).Select(n => n.Metadata.Name)];
        }
    }
}
