using Trireme.Api.Documents;
using Trireme.Import.Reading;

namespace Trireme.Import.Restoring.Holding;

/// <summary>A claim that no pod may mount yet.</summary>
/// <param name="Volume">The volume with its restored data. Empty until that is full.</param>
/// <param name="Source">Identifies that data, so that a repeated run knows whether it wants the same.</param>
internal sealed record HeldClaim(string Volume, string Source);

/// <summary>What a restore holds back in a namespace, and what a repeated run must know to continue it.</summary>
internal sealed record HoldRecord
{
    public IReadOnlyDictionary<string, HeldClaim> Claims { get; init; } = new Dictionary<string, HeldClaim>();

    /// <summary>The workloads whose pods are to be replaced. Once they are overwritten, nothing else shows that.</summary>
    public IReadOnlyList<string> Restarts { get; init; } = [];

    /// <summary>The UIDs of workloads that may create nothing. They stay after the restore has finished.</summary>
    public IReadOnlyList<string> StoppedOwners { get; init; } = [];

    public DateTimeOffset? Began { get; init; }

    public bool IsUnfinished => Claims.Count > 0;

    public bool IsEmpty => Claims.Count == 0 && StoppedOwners.Count == 0;

    public static HoldRecord Parse(string json)
    {
        var root = ApiNode.Parse(json);
        return new()
        {
            Claims = root.Objects("claims")
                .ToDictionary(
                    claim => claim.Text("name"),
                    claim => new HeldClaim(claim.Text("volume"), claim.Text("source"))
                ),
            Restarts = [.. root.Strings("restarts")],
            StoppedOwners = [.. root.Strings("stoppedOwners")],
            Began = root["began"]?.AsInt64() is { } seconds ? DateTimeOffset.FromUnixTimeSeconds(seconds) : null,
        };
    }

    public string ToJson()
    {
        var claims = Claims.Select(claim => new ApiObject
        {
            ["name"] = claim.Key,
            ["volume"] = claim.Value.Volume,
            ["source"] = claim.Value.Source,
        });
        var root = new ApiObject
        {
            ["claims"] = new ApiArray(claims),
            ["restarts"] = ApiArray.OfStrings(Restarts),
            ["stoppedOwners"] = ApiArray.OfStrings(StoppedOwners),
        };
        if (Began is { } began)
        {
            root["began"] = began.ToUnixTimeSeconds();
        }

        return root.ToString();
    }
}
