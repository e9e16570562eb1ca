using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Client;

namespace Trireme.Chaos.Tests.Observers;

/// <summary>The planted bug: a client that says yes to renewals of a Lease which it has not sent, and may leave the term out of its writes.</summary>
internal sealed class DeafClient(IApiClient real, Func<string?, bool> isDeaf, bool fenced) : IApiClient
{
    public Task<T> GetAsync<T>(string? @namespace, string name, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => real.GetAsync<T>(@namespace, name, cancellationToken);

    public Task<T?> FindAsync<T>(string? @namespace, string name, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => real.FindAsync<T>(@namespace, name, cancellationToken);

    public Task<KubernetesList<T>> ListAsync<T>(string? @namespace, ListOptions? options, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => real.ListAsync<T>(@namespace, options, cancellationToken);

    public IAsyncEnumerable<WatchEvent<T>> WatchAsync<T>(string? @namespace, ListOptions options, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => real.WatchAsync<T>(@namespace, options, cancellationToken);

    public Task<T> CreateAsync<T>(T obj, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => real.CreateAsync(obj, cancellationToken);

    public Task<T> UpdateAsync<T>(T obj, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => obj is Lease && isDeaf(obj.Metadata.Name) ? Task.FromResult(obj) : real.UpdateAsync(obj, cancellationToken);

    public Task<T> UpdateStatusAsync<T>(T obj, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => real.UpdateStatusAsync(obj, cancellationToken);

    public Task<T> PatchAsync<T>(string? @namespace, string name, Patch patch, string? subresource, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => real.PatchAsync<T>(@namespace, name, patch, subresource, cancellationToken);

    public Task DeleteAsync<T>(string? @namespace, string name, DeleteRequest? options, CancellationToken cancellationToken)
        where T : class, IKubernetesObject<T> => real.DeleteAsync<T>(@namespace, name, options, cancellationToken);

    public Task<TResult> CreateSubresourceAsync<TBody, TResult>(
        ResourceInfo resource, string? @namespace, string name, string subresource, TBody body, CancellationToken cancellationToken)
        where TBody : class, IModel<TBody>
        where TResult : class, IModel<TResult> =>
        real.CreateSubresourceAsync<TBody, TResult>(resource, @namespace, name, subresource, body, cancellationToken);

    public Task<HttpResponseMessage> SendAsync(HttpMethod method, string pathAndQuery, ReadOnlyMemory<byte>? body, string? contentType, CancellationToken cancellationToken) =>
        real.SendAsync(method, pathAndQuery, body, contentType, cancellationToken);

    public IApiClient InTerm(Func<LeaseTerm?> term) => fenced ? real.InTerm(term) : this;

    public IApiClient Confirmed() => real.Confirmed();

    public IApiClient Impatient(TimeSpan attemptTimeout) => this;
}
