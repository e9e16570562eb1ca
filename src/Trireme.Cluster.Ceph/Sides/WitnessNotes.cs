using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Trireme.Cluster.Members;
using Trireme.Cluster.Membership;
using Trireme.Primitives;
using Trireme.Storage;
using Trireme.Storage.Encryption;

namespace Trireme.Cluster.Sides;

/// <summary>The keys in etcd through which a witness, which has no API access, takes part in storage.</summary>
/// <remarks>An assignment holds Ceph's keys, and these entries are not encrypted at rest as Secrets are.</remarks>
internal sealed class WitnessNotes(IRevisionedStore etcd)
{
    private const string Reports = "trireme/storage/reports/";
    private const string Assignments = "trireme/storage/assignments/";

    public Task ReportAsync(string name, WitnessNote note, CancellationToken cancellationToken) =>
        etcd.WriteNoteAsync(
            Reports + name,
            JsonSerializer.Serialize(note, MembersJson.Default.WitnessNote),
            cancellationToken
        );

    /// <summary>The valid reports, newest first.</summary>
    public async Task<List<(string Name, WitnessNote Note)>> ListAsync(CancellationToken cancellationToken) =>
        [
            .. from entry in (await etcd.ListAsync(new(Reports), cancellationToken)).Entries
            let note = Parse(entry.Value.Span)
            where note is not null
            orderby entry.ModRevision descending
            select (entry.Key[Reports.Length..], note),
        ];

    public async Task AssignAsync(
        string name,
        byte[] recipient,
        Assignment assignment,
        CancellationToken cancellationToken
    )
    {
        var json = JsonSerializer.SerializeToUtf8Bytes(assignment, MembersJson.Default.Assignment);

        // Each encryption differs, so a digest shows whether there is anything new.
        var header = $"{Convert.ToBase64String(HMACSHA256.HashData(recipient, json))} ";
        var stored = await etcd.ReadNoteAsync(Assignments + name, cancellationToken);
        if (stored?.StartsWith(header, StringComparison.Ordinal) != true)
        {
            var encrypted = Convert.ToBase64String(SealedKey.Seal(json, recipient));
            await etcd.WriteNoteAsync(Assignments + name, header + encrypted, cancellationToken);
        }
    }

    /// <summary>Null if there is none for this key.</summary>
    public async Task<Assignment?> ReadAssignmentAsync(
        string name,
        ECDiffieHellman key,
        CancellationToken cancellationToken
    )
    {
        if ((await etcd.ReadNoteAsync(Assignments + name, cancellationToken))?.Split(' ') is not [_, var encrypted])
        {
            return null;
        }

        try
        {
            var json = Encoding.UTF8.GetString(SealedKey.Open(Base64Text.Decode(encrypted), key));
            return JsonSerializer.Deserialize(json, MembersJson.Default.Assignment);
        }
        catch (Exception error) when (error is CryptographicException or FormatException or JsonException)
        {
            return null;
        }
    }

    private static WitnessNote? Parse(ReadOnlySpan<byte> json)
    {
        try
        {
            var note = JsonSerializer.Deserialize(json, MembersJson.Default.WitnessNote);
            return StorageRecords.IsValid(note?.Report) ? note : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
