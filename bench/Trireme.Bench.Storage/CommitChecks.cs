using Trireme.Lab;

namespace Trireme.Bench.Storage;

/// <summary>An acknowledged transaction. The server is identified by its start time.</summary>
internal sealed record Commit(Guid Id, DateTime Server, TimeSpan Sent, TimeSpan Acknowledged);

/// <summary>Judges acknowledged transactions. A violation is a <see cref="LabException"/>.</summary>
internal static class CommitChecks
{
    public static void AllStored(string database, IReadOnlyList<Commit> acknowledged, IEnumerable<Guid> stored)
    {
        if (acknowledged.Count == 0)
        {
            throw new LabException($"{database} acknowledged no transaction");
        }

        if (acknowledged.Select(commit => commit.Id).Except(stored).Count() is > 0 and var lost)
        {
            throw new LabException($"{database} lost {lost} acknowledged transactions");
        }
    }

    public static void SingleWriter(string node, IEnumerable<Commit> ofOldServer, Commit takeover)
    {
        if (ofOldServer.Count(commit => commit.Sent > takeover.Acknowledged) is > 0 and var count)
        {
            throw new LabException($"two writers: {node} acknowledged {count} transactions after the takeover");
        }
    }
}
