using Trireme.Api.Documents;

namespace Trireme.ApiServer.Registry;

/// <summary>Turns objects of a served version into those of the stored one and back. What it is given may be changed.</summary>
internal interface IVersionConverter
{
    /// <summary>From whichever version the object is stored in.</summary>
    /// <exception cref="Requests.ApiStatusException">A webhook fails.</exception>
    ValueTask<ApiDocument> ToServedAsync(ApiDocument stored, CancellationToken cancellationToken);

    /// <summary>To the version in which objects are stored now.</summary>
    /// <exception cref="Requests.ApiStatusException">A webhook fails.</exception>
    ValueTask<ApiDocument> ToStoredAsync(ApiDocument served, CancellationToken cancellationToken);

    /// <summary>For a cache, where nobody has to be asked.</summary>
    ReadOnlyMemory<byte> ToServed(ReadOnlyMemory<byte> stored);
}
