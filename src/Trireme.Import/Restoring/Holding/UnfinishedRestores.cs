using Trireme.Api.Models.Admissionregistration.V1;
using Trireme.Client;

namespace Trireme.Import.Restoring.Holding;

/// <summary>Finds the restores that hold a namespace's pods back, which would otherwise look like an unexplained outage.</summary>
public static class UnfinishedRestores
{
    public static async Task<List<string>> DescribeAsync(IApiClient client, CancellationToken cancellationToken) =>
        [
            .. from policy in (await client.ListAsync<ValidatingAdmissionPolicy>(null, null, cancellationToken)).Items
            where policy.Metadata.Name!.StartsWith(HoldPolicy.NameOf(""), StringComparison.Ordinal)
            where IsUnfinished(policy.Metadata.Annotations?.GetValueOrDefault(HoldPolicy.Annotation))
            let space = policy.Metadata.Name![HoldPolicy.NameOf("").Length..]
            select $"a restore of the namespace {space} is unfinished, and keeps its pods stopped: unless it is running, run its command again",
        ];

    private static bool IsUnfinished(string? record)
    {
        try
        {
            return record is not null && HoldRecord.Parse(record).IsUnfinished;
        }
        catch (Exception error)
            when (error is Api.Documents.ApiDocumentException or System.Text.Json.JsonException or ArgumentException)
        {
            // Its rules still apply.
            return true;
        }
    }
}
