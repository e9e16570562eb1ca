using System.Text.Json;
using Trireme.Cluster.Members;

namespace Trireme.Volumes.Tests.Members;

public sealed class SuspensionRecordsTests
{
    private const string Ended = """
        {"disk":"d19b2f58-21bb-45f0-941e-1f16b78f0b52","fault":"OsdHung","since":"2027-01-09T17:35:38+00:00","minutes":8,"upFrom":117,"hasEnded":true}
        """;

    [Fact]
    public void Only_the_records_of_ended_suspensions_may_be_removed()
    {
        var keys = new Dictionary<string, string>
        {
            ["trireme/suspended-osds/ended"] = Ended,
            ["trireme/suspended-osds/running"] = Ended.Replace("true", "false", StringComparison.Ordinal),
            ["trireme/suspended-osds/damaged"] = "{",
            ["other"] = Ended,
        };

        Assert.Equal(["trireme/suspended-osds/ended"], SuspensionRecords.EndedKeys(JsonSerializer.Serialize(keys)));
        Assert.Empty(SuspensionRecords.EndedKeys("{}"));
    }
}
