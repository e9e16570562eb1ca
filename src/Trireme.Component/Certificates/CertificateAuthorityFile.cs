using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;
using Trireme.Primitives;

namespace Trireme.Component.Certificates;

/// <summary>A bundle of certificate authorities in a PEM file that may be replaced at any time (CA rotation adds to it, then removes).</summary>
public sealed class CertificateAuthorityFile
{
    private readonly string _path;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly Reloader _reloader;
    private DateTime _stamp;
    private volatile X509Certificate2Collection _current;

    /// <summary>Loads the bundle.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    /// <exception cref="ConfigurationException">The file holds no certificate.</exception>
    public CertificateAuthorityFile(string path, TimeProvider time, ILogger log)
    {
        (_path, _time, _log) = (path, time, log);
        _stamp = File.GetLastWriteTimeUtc(path);
        _current = Load();
        _reloader = new(
            CertificateFiles.CheckInterval, time, Reload, e => log.LogWarning("CA bundle {Path} could not be reloaded, keeping the previous one: {Cause}", path, e.Message));
    }

    /// <summary>The authorities that are trusted now.</summary>
    public X509Certificate2Collection Current
    {
        get
        {
            _reloader.ReloadIfDue();
            return _current;
        }
    }

    /// <summary>The bundle as PEM text.</summary>
    public string Pem => Current.ExportCertificatePems();

    /// <summary>Whether a certificate was issued under one of the authorities, is within its validity and may be used for a purpose.</summary>
    /// <param name="certificate">The peer's certificate.</param>
    /// <param name="intermediates">What else the peer sent.</param>
    /// <param name="purpose">Object identifier of the extended key usage that it must have.</param>
    /// <param name="why">Why not.</param>
    /// <param name="at">The time at which it must have been valid; by default now.</param>
    public bool Verify(X509Certificate2 certificate, X509Certificate2Collection? intermediates, string purpose, out string why, DateTimeOffset? at = null)
    {
        using var chain = OfflineChain.By(OfflineChain.Trusting(Current));
        if (intermediates is not null)
        {
            chain.ChainPolicy.ExtraStore.AddRange(intermediates);
        }

        chain.ChainPolicy.ApplicationPolicy.Add(new Oid(purpose));
        chain.ChainPolicy.VerificationTime = (at ?? _time.GetUtcNow()).LocalDateTime;
        chain.ChainPolicy.VerificationTimeIgnored = false;
        if (chain.Build(certificate))
        {
            why = "";
            return true;
        }

        why = string.Join(", ", chain.ChainStatus.Select(s => s.StatusInformation.Trim()));
        return false;
    }

    private void Reload()
    {
        var stamp = File.GetLastWriteTimeUtc(_path);
        if (stamp != _stamp)
        {
            _current = Load();
            _stamp = stamp;
            _log.LogInformation("CA bundle {Path} was reloaded, {Count} certificates", _path, _current.Count);
        }
    }

    private X509Certificate2Collection Load() => PemCertificates.Read(_path, File.ReadAllText(_path));
}

/// <summary>Object identifiers of extended key usages.</summary>
public static class KeyPurpose
{
    public const string ServerAuth = "1.3.6.1.5.5.7.3.1";
    public const string ClientAuth = "1.3.6.1.5.5.7.3.2";
}
