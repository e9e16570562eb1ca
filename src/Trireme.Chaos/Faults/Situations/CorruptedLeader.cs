using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using Microsoft.Win32.SafeHandles;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Supervision;
using Trireme.Lab.Machines;
using Trireme.Primitives;

namespace Trireme.Chaos.Faults.Situations;

/// <summary>A value changes in the etcd leader's database file, and then a healthy follower restarts.</summary>
internal sealed class CorruptedLeader(SituationContext context)
{
    public Fault Fault =>
        new("leader-corrupted", "a healthy etcd member restarts beside a silently corrupted leader", InjectAsync)
        {
            IsBoundToAim = true,
            Lacks = LabLooks.LacksSpareMember(context.Lab),
        };

    private async Task InjectAsync(Strike strike, CancellationToken stop)
    {
        var leader = LabLooks.Members(strike)[0];
        var healthy = strike.Before.Members.Where(m => m != leader).ToList();
        var follower = healthy[strike.Random.Next(healthy.Count)];
        var machines = strike.Before.Members.Select(m => m.Machine).ToList();
        var marker = RandomNumberGenerator.GetHexString(32);
        var good = Encoding.ASCII.GetBytes(marker + "good");
        var bad = Encoding.ASCII.GetBytes(marker + "torn");
        var map = new ConfigMap
        {
            Metadata = new() { Namespace = context.Namespace, Name = context.NewName("corrupted") },
            Data = new() { ["value"] = Encoding.ASCII.GetString(good) },
        };
        await context.CreateAsync(strike, map, stop);

        // etcd keeps rewriting its newest page. These move the value off it.
        for (var i = 0; i < 8; i++)
        {
            var padding = new ConfigMap
            {
                Metadata = new() { Namespace = context.Namespace, Name = $"{map.Metadata.Name}-{i}" },
                Data = new() { ["value"] = new string('x', 2000) },
            };
            await context.CreateAsync(strike, padding, stop);
        }

        await context.AwaitAsync(
            "the value is in every database file, unencrypted",
            () => Task.FromResult(machines.TrueForAll(m => Contains(m, good))),
            stop
        );

        strike.OnUndo(() => Task.WhenAll(machines.Select(m => ReplaceAsync(m, bad, good, CancellationToken.None))));
        await ReplaceAsync(leader.Machine, good, bad, stop);
        await context.Lab.Machine(follower.Machine).SignalAsync(MachineComponents.Etcd, ComponentSignal.Kill, stop);
        strike.Note($"etcd restarts on {follower.Machine}");

        var members = strike.Before.Members;
        await context.ExpectAsync(
            strike,
            "every etcd member votes and holds the correct value",
            async () =>
            {
                members = (await context.StatusAsync(stop)).Members;
                return members.Count(m => m is { Healthy: true, Learner: false }) == machines.Count
                    && machines.TrueForAll(m => Contains(m, good) && !Contains(m, bad));
            },
            stop
        );
        strike.Checks.Require(
            healthy.TrueForAll(old => members.Any(m => m.Id == old.Id)),
            "no healthy member is replaced"
        );
        if (members.Any(m => m.Id == leader.Id))
        {
            throw new FaultMissedException("etcd overwrote the damage before anything had to be repaired");
        }

        // A supervisor repairs its member once an hour at most, and a plan may come back to this one sooner.
        strike.OnUndo(() => context.RestartAsync(leader.Machine, "supervisor", CancellationToken.None));
    }

    // etcd maps the file, so it serves the change at once. It may copy a page meanwhile: repeat until none is left.
    private Task ReplaceAsync(string machine, byte[] from, byte[] to, CancellationToken stop) =>
        context.AwaitAsync(
            $"the value is overwritten on {machine}",
            () =>
            {
                var offsets = Find(machine, from).ToList();
                using var file = Open(machine, FileAccess.ReadWrite);
                var current = new byte[from.Length];
                foreach (var offset in offsets)
                {
                    // A free page may have been reused since the search.
                    if (RandomAccess.Read(file, current, offset) == from.Length && current.SequenceEqual(from))
                    {
                        RandomAccess.Write(file, to, offset);
                    }
                }

                return Task.FromResult(offsets.Count == 0);
            },
            stop
        );

    private bool Contains(string machine, byte[] value) => Find(machine, value).Any();

    private IEnumerable<long> Find(string machine, byte[] value)
    {
        using var file = Open(machine, FileAccess.Read);
        var buffer = new byte[64 << 10];
        long offset = 0;
        while (RandomAccess.Read(file, buffer, offset) is var length && length >= value.Length)
        {
            var index = buffer.AsSpan(0, length).IndexOf(value);
            if (index >= 0)
            {
                yield return offset + index;
            }

            offset += (index >= 0 ? index : length - value.Length) + 1;
        }
    }

    // File.OpenHandle takes an advisory lock, which etcd's own lock on the file refuses.
    private SafeFileHandle Open(string machine, FileAccess access)
    {
        const int ReadWrite = 2; // O_RDWR
        const int CloseOnExec = 0x80000; // O_CLOEXEC
        var path = Path.Combine(context.DirectoryOf(machine).Etcd, "member", "snap", "db");
        var descriptor = Libc.Open(path, CloseOnExec | (access == FileAccess.Read ? 0 : ReadWrite));
        return descriptor >= 0
            ? new SafeFileHandle(descriptor, ownsHandle: true)
            : throw new IOException($"{path}: {Marshal.GetLastPInvokeErrorMessage()}");
    }
}
