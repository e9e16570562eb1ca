using Trireme.Api.Documents;
using Trireme.Client;
using Trireme.Primitives;

namespace Trireme.Import.Restoring.Holding;

/// <summary>Reads and writes the hold of one namespace.</summary>
internal sealed class RestoreHold
{
    private const int MaxAttempts = 10;

    private readonly ObjectClient _client;
    private readonly string _space;
    private string? _stored;

    private RestoreHold(ObjectClient client, string space, string? stored) =>
        (_client, _space, _stored) = (client, space, stored);

    /// <summary>As this process has last read or written it.</summary>
    public HoldRecord Record => _stored is null ? new() : HoldRecord.Parse(_stored);

    private string PolicyPath => HoldPolicy.Policies.Path(null, HoldPolicy.NameOf(_space));

    private string BindingPath => HoldPolicy.Bindings.Path(null, HoldPolicy.NameOf(_space));

    public static async Task<RestoreHold> ReadAsync(
        ObjectClient client,
        string space,
        CancellationToken cancellationToken
    )
    {
        var path = HoldPolicy.Policies.Path(null, HoldPolicy.NameOf(space));
        return new(client, space, RecordOf(await client.Reader.FindAsync(path, cancellationToken)));
    }

    /// <summary>An empty record removes the hold.</summary>
    /// <exception cref="ConfigurationException">Somebody else has changed or removed the hold.</exception>
    public async Task WriteAsync(HoldRecord record, CancellationToken cancellationToken)
    {
        // The binding comes first and goes last, so that a record never exists without being enforced.
        var isNeeded = !record.IsEmpty || _stored is not null;
        if (isNeeded && await _client.Reader.FindAsync(BindingPath, cancellationToken) is null)
        {
            if (_stored is not null)
            {
                throw Lost();
            }

            await _client.CreateAsync(HoldPolicy.Bindings, HoldPolicy.Binding(_space), cancellationToken);
        }

        for (var attempt = 1; ; attempt++)
        {
            try
            {
                await WritePolicyAsync(record, cancellationToken);
                break;
            }
            catch (ApiException error) when (error.IsConflict && attempt < MaxAttempts)
            {
                // A controller writes the policy's status.
            }
        }

        if (record.IsEmpty)
        {
            await _client.DeleteAsync(BindingPath, new(), cancellationToken);
        }
    }

    private static string? RecordOf(ApiDocument? policy) => policy?.Metadata.GetAnnotation(HoldPolicy.Annotation);

    private ConfigurationException Lost() =>
        new(
            $"Another restore, or a person, has changed the hold on the namespace {_space}, so its pods may have run. "
                + $"Unless a restore is under way, run '{HoldPolicy.ReleaseCommand(_space)}' and restore again"
        );

    private async Task WritePolicyAsync(HoldRecord record, CancellationToken cancellationToken)
    {
        var live = await _client.Reader.FindAsync(PolicyPath, cancellationToken);
        if (RecordOf(live) != _stored)
        {
            throw Lost();
        }

        if (record.IsEmpty)
        {
            var version = live?.Metadata.ResourceVersion;
            await _client.DeleteAsync(PolicyPath, new(PreconditionResourceVersion: version), cancellationToken);
            _stored = null;
            return;
        }

        var policy = HoldPolicy.Policy(_space, record);
        policy.Metadata.ResourceVersion = live?.Metadata.ResourceVersion;
        await (
            live is null
                ? _client.CreateAsync(HoldPolicy.Policies, policy, cancellationToken)
                : _client.ReplaceAsync(PolicyPath, policy, cancellationToken)
        );
        _stored = RecordOf(policy);
    }
}
